package com.example.shop.belfry;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Calls Belfry's HTTP API. Share one instance between threads. A request is a map with the fields
 * that your server lists at /docs.
 *
 * <p>A response other than 2xx is a {@link RefusedException}. After a 5xx or another
 * {@link IOException}, Belfry may have accepted the request. It is always safe to call again with
 * the same key.
 */
public final class Belfry {
  static final JsonMapper JSON = new JsonMapper();

  private static final int MAX_ATTEMPTS = 6;
  private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(10);
  private static final long FIRST_BACKOFF_MILLIS = 500;
  private static final long MAX_BACKOFF_MILLIS = 10_000;

  /** Says that Belfry has stored a notification. */
  public record Receipt(String id, String state) {}

  private record Triggered(String id) {}

  private record CodeSent(Receipt notification) {}

  private record CodeChecked(boolean valid) {}

  private final HttpClient http =
      HttpClient.newBuilder()
          .version(HttpClient.Version.HTTP_1_1)
          .followRedirects(HttpClient.Redirect.NEVER)
          .connectTimeout(ATTEMPT_TIMEOUT)
          .build();
  private final String baseUrl;
  private final String apiKey;

  /** Creates a client for the server at {@code baseUrl}. */
  public Belfry(String baseUrl, String apiKey) {
    this.baseUrl = baseUrl.replaceFirst("/+$", "");
    this.apiKey = apiKey;
  }

  /** Sends one message for each key. Build the key from your own ids. */
  public Receipt send(String key, Map<String, ?> notification)
      throws IOException, InterruptedException {
    return post("/v1/notifications", key, notification, Receipt.class);
  }

  /** Starts the workflow once for each key, and returns the trigger's id. */
  public String trigger(String workflow, String key, Map<String, ?> trigger)
      throws IOException, InterruptedException {
    var path = "/v1/workflows/" + URLEncoder.encode(workflow, UTF_8) + "/trigger";
    return post(path, key, trigger, Triggered.class).id();
  }

  /** Sends a one-time code. The state is "suppressed" if the code cannot reach the recipient. */
  public Receipt sendCode(String key, Map<String, ?> code)
      throws IOException, InterruptedException {
    return post("/v1/codes", key, code, CodeSent.class).notification();
  }

  /** Returns whether the code is right, and uses it up if so. A wrong code is not an error. */
  public boolean checkCode(Map<String, ?> check) throws IOException, InterruptedException {
    // Belfry repeats its answer for a key. With a key that is not fresh and random, a code could
    // be used twice.
    return post("/v1/codes/check", UUID.randomUUID().toString(), check, CodeChecked.class).valid();
  }

  /** Sends the same key and the same bytes in every attempt, so that Belfry acts on them once. */
  private <T> T post(String path, String key, Object body, Class<T> type)
      throws IOException, InterruptedException {
    var request =
        HttpRequest.newBuilder(URI.create(baseUrl + path))
            .header("Authorization", "Bearer " + apiKey)
            .header("Content-Type", "application/json")
            .header("Idempotency-Key", key)
            .POST(HttpRequest.BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)))
            .build();
    try {
      return JSON.readValue(sendWithRetries(request), type);
    } catch (JacksonException e) {
      throw new IOException("unreadable response from " + request.uri(), e);
    }
  }

  private byte[] sendWithRetries(HttpRequest request) throws IOException, InterruptedException {
    long backoff = FIRST_BACKOFF_MILLIS;
    for (int attempt = 1; ; attempt++) {
      try {
        return sendOnce(request);
      } catch (IOException e) {
        if (attempt == MAX_ATTEMPTS || e instanceof RefusedException r && !r.retryable()) {
          throw e;
        }
        long asked = e instanceof RefusedException r ? r.retryAfter().toMillis() : 0;
        Thread.sleep(asked + ThreadLocalRandom.current().nextLong(backoff / 2, backoff));
        backoff = Math.min(2 * backoff, MAX_BACKOFF_MILLIS);
      }
    }
  }

  private byte[] sendOnce(HttpRequest request) throws IOException, InterruptedException {
    // In Java 25, HttpRequest's own timeout does not cover the response's body.
    var pending = http.sendAsync(request, HttpResponse.BodyHandlers.ofByteArray());
    try {
      var response = pending.get(ATTEMPT_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
      if (response.statusCode() / 100 != 2) {
        throw RefusedException.from(response);
      }
      return response.body();
    } catch (ExecutionException | TimeoutException e) {
      throw new IOException("no response from " + request.uri(), e);
    } finally {
      pending.cancel(true);
    }
  }
}
