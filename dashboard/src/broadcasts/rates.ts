// A broadcast's results as shares of its sent messages.
import type { Counts, Stage } from "../api/engagement";
import { capableOf, gapIn, STAGES, type Send } from "../engagement/stages";
import { formatNumber, formatPercent } from "../ui/format";

export interface Rate {
  label: string;
  value: string;
  note: string;
  title?: string;
}

/**
 * An open also proves delivery. Without receipts, "delivered" would only repeat the opens, and the rest would look lost.
 * A provider that can send receipts may not be set up to, so the counts must show some.
 */
function hasReceipts({ sent, delivered, opened, emails }: Counts, confirmedChannels: string[]): boolean {
  const canConfirm = emails === sent ? confirmedChannels.includes("email") : delivered > 0;
  return canConfirm && (delivered > opened || delivered === sent);
}

/** Leaves out the stages that none of the messages can reach. */
export function ratesOf(counts: Counts, send: Send, confirmedChannels: string[]): Rate[] {
  const applies = (stage: Stage): boolean =>
    stage !== "sent" &&
    capableOf(stage, counts) > 0 &&
    (stage !== "delivered" || hasReceipts(counts, confirmedChannels));
  return STAGES.filter(({ stage }) => applies(stage)).map(({ stage, label, meaning }) => {
    const gap = gapIn(stage, counts, [send]);
    if (gap) return { label, value: "–", note: gap };
    const base = Math.max(counts[stage], capableOf(stage, counts));
    return {
      label,
      value: formatPercent(counts[stage], base),
      note: `${formatNumber(counts[stage])} of ${formatNumber(base)}`,
      title: meaning,
    };
  });
}
