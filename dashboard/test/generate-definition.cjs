// Generates workflow definitions with every kind of step and every field, also in spellings that the forms never write.

module.exports = function generateDefinition(seed) {
  let state = (seed + 1) * 7919;
  const pick = (...values) => values[(state = (state * 48_271) % 2_147_483_647) % values.length];
  const maybe = (...values) => pick(undefined, pick(...values));
  const duration = () => pick("10m", "1h30m", "1.5d", "2 days", "1500ms");
  const schedule = () => pick("9:00", "0 8 * * 1-5", "30 7 31 * *", "*/15 9-17 * * *", "0 0 13 * fri", "@weekly");
  const key = () => pick("{{data.id}}", "{{ data.a }}/{{ steps.s0.data.b | lower }}");
  const condition = () =>
    pick(
      "not  steps.s0.seen",
      "data.plan=='pro' or data.seats>4",
      "(data.a or data.b) and steps['s1'].sent",
      "'x' in recipient.locale",
    );
  const kinds = {
    send: () => ({
      template: pick("welcome", "gone"),
      channels: maybe(["sms", "apns"]),
      class: maybe("receipt"),
      category: maybe("news"),
      ...maybe({ collapse: key(), version: maybe(key()) }),
    }),
    delay: () =>
      pick(
        duration(),
        { duration: duration() },
        { duration: maybe("3d"), local_time: schedule() },
        { until: key(), [pick("before", "after")]: maybe("60m"), local_time: maybe("9:00", "18:30") },
      ),
    batch: () => ({
      ...pick({ window: pick(duration(), schedule()) }, { windows: { daily: maybe(duration()), weekly: schedule() } }),
      key: maybe(key()),
      max_items: maybe(100),
      drop_if: maybe(condition()),
      drop_muted: maybe(true, false),
      rebatch: maybe(true, false),
    }),
    throttle: () => ({ window: duration(), limit: maybe(1, 5), key: maybe(key()) }),
    stop_if: condition,
    wait_for: () => ({ ...pick({ event: "paid" }, { condition: condition() }), timeout: duration() }),
    fetch: () => ({
      url: `https://app.example/${key()}`,
      method: maybe("GET", "POST"),
      attempts: maybe(3),
      timeout: maybe("10s"),
      on_error: maybe("fail", "continue"),
    }),
    branch: (depth) =>
      [condition(), maybe(condition())].map((text) => ({ if: text, steps: steps(pick(0, 1, 2), depth + 1) })),
  };
  let count = 0;
  const steps = (length, depth) =>
    Array.from({ length }, (_, index) => {
      const allowed = Object.keys(kinds).slice(0, depth < 3 ? undefined : -1);
      const kind = depth ? pick(...allowed) : allowed[(seed + index) % allowed.length];
      return {
        name: `s${count++}`,
        if: maybe(condition()),
        [kind]: kinds[kind](depth),
        unknown_field: maybe({ kept: [null] }),
      };
    });
  const definition = {
    class: maybe("marketing"),
    category: maybe("news"),
    zone: maybe("UTC", "US/Eastern"),
    keep_messages: maybe(true, false),
    steps: steps(8, 0),
  };
  return JSON.parse(JSON.stringify(definition));
};
