package com.example.shop;

import com.example.shop.belfry.Belfry;
import com.example.shop.belfry.WebhookHandler;
import com.standardwebhooks.exceptions.EmptyWebhookSecretException;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executors;

/** Shows each call to Belfry as a command. docs/go-and-java.md says how to run it. */
public final class Main {
  private static final String USAGE =
      "usage: shop send ORDER | trigger COMMENT | send-code REQUEST | check-code CODE"
          + " | listen PORT";

  private Main() {}

  /** Runs one command. */
  static void main(String[] args) throws Exception {
    switch (args.length == 2 ? args[0] : "") {
      case "send" -> send(client(), args[1]);
      case "trigger" -> trigger(client(), args[1]);
      case "send-code" -> sendCode(client(), args[1]);
      case "check-code" -> checkCode(client(), args[1]);
      case "listen" -> listen(Integer.parseInt(args[1]));
      default -> throw new IllegalArgumentException(USAGE);
    }
  }

  private static void send(Belfry belfry, String order) throws IOException, InterruptedException {
    var receipt = belfry.send("order-" + order + "/shipped", Map.of(
        "class", "transactional", "template", "order_shipped",
        "to", Map.of("email", "ann@example.com"),
        "data", Map.of("order", order)));
    IO.println(receipt.id());
  }

  private static void trigger(Belfry belfry, String comment)
      throws IOException, InterruptedException {
    var data = Map.of("document", "7", "title", "Budget", "author", "Bob", "text", "Done");
    var id = belfry.trigger("comment", "comment-" + comment, Map.of(
        "to", Map.of("recipients", List.of("ann")),
        "data", data));
    IO.println(id);
  }

  private static void sendCode(Belfry belfry, String request)
      throws IOException, InterruptedException {
    var sent = belfry.sendCode("login/" + request, Map.of("recipient", "ann", "purpose", "login"));
    if (sent.state().equals("suppressed")) {
      throw new IllegalStateException("this address cannot receive codes");
    }
    IO.println(sent.id());
  }

  private static void checkCode(Belfry belfry, String entered)
      throws IOException, InterruptedException {
    var valid = belfry.checkCode(Map.of("recipient", "ann", "purpose", "login", "code", entered));
    IO.println("valid: " + valid);
  }

  private static void listen(int port) throws IOException, EmptyWebhookSecretException {
    var handler = new WebhookHandler(env("BELFRY_EVENT_KEY"), (id, delivery) ->
        IO.println(id + " " + delivery.notification() + " " + delivery.state()));
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
    server.createContext("/belfry-events", exchange -> {
      try (exchange) {
        int status = handler.handle(exchange.getRequestHeaders(), exchange.getRequestBody());
        exchange.sendResponseHeaders(status, -1);
      }
    });
    server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
    server.start();
    IO.println("listening on 127.0.0.1:" + server.getAddress().getPort());
  }

  private static Belfry client() {
    return new Belfry(env("BELFRY_SERVER"), env("BELFRY_API_KEY"));
  }

  private static String env(String name) {
    return Objects.requireNonNull(System.getenv(name), name + " is not set");
  }
}
