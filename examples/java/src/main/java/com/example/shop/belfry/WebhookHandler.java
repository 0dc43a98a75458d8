package com.example.shop.belfry;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.standardwebhooks.Webhook;
import com.standardwebhooks.exceptions.EmptyWebhookSecretException;
import com.standardwebhooks.exceptions.WebhookVerificationException;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/** Receives the events of a webhook sink, in any web framework. */
public final class WebhookHandler {
  private static final System.Logger LOG = System.getLogger(WebhookHandler.class.getName());
  private static final int MAX_EVENT_BYTES = 1 << 20;

  /** The status of a notification on one channel. The revision orders a delivery's events. */
  public record Delivery(
      @JsonProperty("delivery") String id,
      String notification,
      String channel,
      String state,
      long revision) {}

  private final Webhook verifier;
  private final BiConsumer<String, Delivery> listener;

  /**
   * Creates a handler for the sink whose signing key is {@code secret} ("whsec_…").
   *
   * <p>The listener gets each event's id. Events can arrive twice and in any order, so it should
   * store the id under a unique constraint, in the same transaction as its own changes. If it
   * throws, Belfry sends the event again.
   */
  public WebhookHandler(String secret, BiConsumer<String, Delivery> listener)
      throws EmptyWebhookSecretException {
    this.verifier = new Webhook(secret);
    this.listener = listener;
  }

  /** Handles a request whose body nothing has read yet, and returns the status to respond with. */
  public int handle(Map<String, List<String>> headers, InputStream body) throws IOException {
    byte[] bytes = body.readNBytes(MAX_EVENT_BYTES + 1);
    if (bytes.length > MAX_EVENT_BYTES) {
      return 413;
    }
    var payload = new String(bytes, UTF_8);
    try {
      // The signature covers the raw body, so verify it before parsing.
      verifier.verify(payload, headers);
      var event = Belfry.JSON.readTree(payload);
      if (event.path("type").asString("").startsWith("belfry.delivery.")) {
        var delivery = Belfry.JSON.treeToValue(event.get("data"), Delivery.class);
        listener.accept(event.get("id").asString(), delivery);
      }
      // Other types also get a 2xx, because rejected events eventually block the sink.
      return 204;
    } catch (WebhookVerificationException _) {
      return 401;
    } catch (RuntimeException e) {
      LOG.log(System.Logger.Level.ERROR, "could not handle a Belfry event", e);
      return 500;
    }
  }
}
