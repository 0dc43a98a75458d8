// What a notification is called in lists and headings.
import type { ContentSummary, Delivery, Names, Notification } from "../api/notifications";
import { factsOf } from "../ui/channels";
import { capitalize, formatTime, humanize } from "../ui/format";
import { isMasked, personLabel } from "../ui/sample-names";

export const nameOf = (names: Names | undefined, id: string): string => names?.get(id) ?? id;

/** The most recognisable name that the user's role may see, and the next best. */
export function recipientLabels(notification: Notification, summary?: ContentSummary): [string, string?] {
  const { id, workflow, deliveries } = notification;
  const recipient = notification.recipient && personLabel(notification.recipient, workflow?.run ?? id);
  // An inbox's address is the recipient's id again, and a masked device token is only its last characters.
  const delivery = deliveries.find(({ channel }) => channel !== "inbox" || !recipient);
  const masked = delivery?.address.replace(/^…/, "Device …");
  const labels = summary?.to ? [summary.name, summary.to, recipient] : [summary?.name, recipient, masked];
  const [first = "No address", second] = new Set(labels.filter((label): label is string => !!label));
  return [first, second];
}

/** Whether `label`, which is masked only for some roles, is the address of a delivery to the recipient. */
export function isAddressOf({ address, channel, slot }: Delivery, label = ""): boolean {
  const [start = "", end = ""] = address.toLowerCase().split("…");
  const isOwn = (channel === "email" && !/^b?cc/.test(slot)) || !!factsOf(channel)?.usesPhone;
  return label === address || (isOwn && label.toLowerCase().startsWith(start) && label.toLowerCase().endsWith(end));
}

/** The subject if the role may see it, and otherwise the broadcast, the template or the class. */
export function subjectLabel(notification: Notification, summary?: ContentSummary, names?: Names): string {
  const { group, template, class: className } = notification;
  if (className === "code") return "One-time code";
  return summary?.subject || (group && names?.get(group)) || template?.name || capitalize(humanize(className));
}

/** What else tells this notification from its neighbours. */
export function contextLabel(notification: Notification, summary?: ContentSummary, names?: Names): string {
  const { template, class: className, metadata, workflow, reference, group, brand, category } = notification;
  const subject = subjectLabel(notification, summary, names).toLowerCase();
  const purpose = className === "code" && typeof metadata?.purpose === "string" && metadata.purpose;
  const kind = [template?.name, category ?? className].find((name) => name && name.toLowerCase() !== subject);
  const parts = [
    purpose || kind,
    category !== className && category,
    brand !== "default" && brand,
    workflow?.name,
    !isMasked(reference) && reference,
    group && !workflow && nameOf(names, group),
  ];
  return [...new Set(parts)].filter((part) => part && part.toLowerCase() !== subject).join(" · ");
}

/** The server's sentence about a delivery, with its timestamps in local time. */
export const reasonLabel = ({ reason }: Delivery): string =>
  reason.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, (at) => (Date.parse(at) ? formatTime(at) : at));
