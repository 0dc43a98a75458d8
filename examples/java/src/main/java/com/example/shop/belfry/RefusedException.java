package com.example.shop.belfry;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Set;
import java.util.StringJoiner;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.MissingNode;

/** A response other than 2xx. */
public final class RefusedException extends IOException {
  private static final long serialVersionUID = 1;
  private static final Set<Integer> RETRIED_STATUSES = Set.of(408, 429, 500, 502, 503, 504);
  private static final Set<String> FINAL_CODES = Set.of("too_many_codes", "codes_locked");
  private static final Duration MAX_RETRY_AFTER = Duration.ofMinutes(1);

  private final int status;
  private final String code;
  private final Duration retryAfter;

  private RefusedException(int status, String code, String detail, Duration retryAfter) {
    super("belfry: " + status + " " + code + ": " + detail);
    this.status = status;
    this.code = code;
    this.retryAfter = retryAfter;
  }

  static RefusedException from(HttpResponse<byte[]> response) {
    JsonNode problem;
    try {
      problem = Belfry.JSON.readTree(response.body());
    } catch (JacksonException _) {
      problem = MissingNode.getInstance(); // A proxy's error page need not be JSON.
    }
    var detail = new StringJoiner("\n").add(problem.path("detail").asString(""));
    for (var field : problem.path("errors")) {
      detail.add(field.path("pointer").asString("") + ": " + field.path("detail").asString(""));
    }
    var seconds = response.headers().firstValue("Retry-After").filter(s -> s.matches("\\d{1,18}"));
    return new RefusedException(
        response.statusCode(),
        problem.path("code").asString(""),
        detail.toString(),
        Duration.ofSeconds(Long.parseLong(seconds.orElse("0"))));
  }

  /** Returns the HTTP status. */
  public int status() {
    return status;
  }

  /** Returns the problem's code, such as "key_reused". It is empty if a proxy responded. */
  public String code() {
    return code;
  }

  /** Returns how long the server asked to wait, or zero. */
  public Duration retryAfter() {
    return retryAfter;
  }

  boolean retryable() {
    return RETRIED_STATUSES.contains(status)
        && !FINAL_CODES.contains(code)
        && retryAfter.compareTo(MAX_RETRY_AFTER) <= 0;
  }
}
