import * as Popover from "@radix-ui/react-popover";

import { useBelfry } from "../provider.js";
import { Tool } from "./tool.js";

function morningIn(days: number): Date {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, 9);
}

const CHOICES = [
  { text: "snoozeHour", until: () => new Date(Date.now() + 3_600_000) },
  { text: "snoozeTomorrow", until: () => morningIn(1) },
  { text: "snoozeNextWeek", until: () => morningIn((8 - new Date().getDay()) % 7 || 7) },
] as const;

interface ChoicesProps {
  onSnooze: (until: Date) => void;
}

export function SnoozeMenu({ subject, onSnooze }: ChoicesProps & { subject: string }) {
  const { texts } = useBelfry();
  return (
    <Popover.Root>
      <Popover.Trigger asChild>
        <Tool icon="clock" label={texts.snooze} subject={subject} />
      </Popover.Trigger>
      <Popover.Content
        className="belfry-menu"
        aria-label={texts.snooze}
        align="end"
        sideOffset={4}
        collisionPadding={8}
      >
        <Choices onSnooze={onSnooze} />
      </Popover.Content>
    </Popover.Root>
  );
}

/** A component of its own, so that the times are computed when the menu opens. */
function Choices({ onSnooze }: ChoicesProps) {
  const { texts, locale } = useBelfry();
  return CHOICES.map(({ text, until }) => (
    <button key={text} type="button" onClick={() => onSnooze(until())}>
      {texts[text]}{" "}
      <span>{until().toLocaleString(locale, { weekday: "short", hour: "numeric", minute: "2-digit" })}</span>
    </button>
  ));
}
