// Figures and records in words. Pure.
export const number = (it) => (it ?? 0).toLocaleString("en", { maximumFractionDigits: it < 10 ? 1 : 0 });
export const many = (count, one, more = `${one}s`) => `${number(count)} ${count === 1 ? one : more}`;
export const plain = (name) => name.replaceAll("_", " ");
export const ms = (at) => new Date(at).getTime();

/** Of milliseconds. */
export function span(long) {
  const [size, unit] = [
    [864e5, "d"],
    [36e5, "h"],
    [6e4, "min"],
    [1e3, "s"],
  ].find(([size]) => long >= size) ?? [1, "ms"];
  return `${number(Math.max(long, 0) / size)} ${unit}`;
}

/** Of the counters that are so named, or lie below such a name. */
export const sum = (counters, ...names) =>
  Object.entries(counters).reduce(
    (all, [name, count]) => all + (names.some((it) => `${name}/`.startsWith(`${it}/`)) ? count : 0),
    0,
  );

export function together(all) {
  const counters = {};
  for (const [name, count] of all.flatMap(Object.entries)) counters[name] = (counters[name] ?? 0) + count;
  return counters;
}

/** Names and counts right below a name, the largest first. */
export function below(counters, name) {
  const names = new Set(
    Object.keys(counters)
      .filter((it) => it.startsWith(`${name}/`))
      .map((it) => it.split("/")[1]),
  );
  return [...names].map((it) => [it, sum(counters, `${name}/${it}`)]).sort((one, other) => other[1] - one[1]);
}

export const WAITING = ["scheduled", "queued", "deferred"];
export const LOST = ["failed", "bounced", "expired", "parked"];
export const SKIPPED = ["suppressed", "cancelled", "superseded"];

function by({ asked_by: one }, { asked_by: other }) {
  if (!one || !other) return "";
  return one === other ? `, both by ${one}` : `: this by ${one}, that by ${other}`;
}

/** Every way in which somebody may have got this more than once. `others`: notifications to the same person. */
export function twice(it, others) {
  const found = [];
  const reached = (of) => of.deliveries.filter((one) => one.may_have_arrived && !/^b?cc/.test(one.slot));
  for (const one of it.deliveries) {
    let unsure = false;
    for (const entry of one.timeline) {
      if (entry.what === "sent_again") {
        found.push({ verdict: "Sent again", text: `${entry.by} had it sent again by ${one.channel}.` });
        unsure = false;
      }
      if (entry.what === "looked_up" && !entry.found) unsure = false;
      const took = (entry.what === "attempt" && ["accepted", "unknown"].includes(entry.outcome)) || entry.may_have_sent;
      if (took && unsure)
        found.push({
          verdict: "Resent after an unknown outcome",
          text: `Nobody knew whether ${one.provider} had taken it, so the same message went again.`,
        });
      if (took) unsure = entry.outcome !== "accepted";
    }
  }
  if (reached(it).length > 1)
    found.push({
      verdict: "Several devices or channels",
      text: `It went to ${reached(it)
        .map((one) => `${one.address} (${one.channel})`)
        .join(" and ")}.`,
    });
  for (const other of reached(it).length ? others : []) {
    const apart = Math.abs(ms(other.created_at) - ms(it.created_at));
    const alike = other.class === it.class && other.template?.name === it.template?.name && other.scope === it.scope;
    if (other.id !== it.id && alike && apart < 864e5 && reached(other).length)
      found.push({
        verdict: "Two requests",
        other: other.id,
        text: `One of the same kind was asked for under another Idempotency-Key, ${span(apart)} apart${by(it, other)}. If they mean the same, the caller has to repeat its key, or give “unique”.`,
      });
  }
  if (found.length) return found;
  return [
    {
      verdict: reached(it).length ? "We sent one at the most" : "We sent none",
      text: it.repeats ? `${many(it.repeats, "repeat")} of the request had no effect.` : "",
    },
  ];
}
