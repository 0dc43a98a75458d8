import { useId } from "react";

import {
  type Channel,
  type ClassPreference,
  type Frequency,
  type Suppression,
  suppressionOf,
} from "../core/preferences.js";
import { useBelfry } from "../provider.js";
import { ClassButton } from "./class-button.js";
import { Icon } from "./icon.js";

const SUPPRESSION_TEXTS = {
  unsubscribe: "unsubscribedElsewhere",
  hard_bounce: "bounced",
  complaint: "complained",
  stop: "stopped",
  manual: "blocked",
} as const;

interface ClassRowProps {
  item: ClassPreference;
  columns: Channel[];
  /** Whether a heading above has the class's title and button. */
  hasHeading?: boolean;
  /** Whether a category of this class has a row too. If none has, the class's switches stand for them. */
  isBesideCategories?: boolean;
}

/** The frequency and switches of a class or category, and why any of its channels is suppressed. */
export function ClassRow({ item, columns, hasHeading, isBesideCategories }: ClassRowProps) {
  const { client, texts, locale } = useBelfry();
  const id = useId();
  const rowOnly = isBesideCategories || !item.hasCategories;

  function setChannel(channel: Channel, enabled: boolean): void {
    void client.preferences.setChannel(item.name, channel, enabled, { rowOnly });
  }

  function explain({ kind, since, can_lift }: Suppression): string {
    if (can_lift) return texts.unsubscribed(new Date(since).toLocaleDateString(locale, { dateStyle: "medium" }));
    return texts[SUPPRESSION_TEXTS[kind]] ?? texts.blocked;
  }

  function renderSwitch(channel: Channel) {
    if (!(channel in item.channels)) return <span key={channel} className="belfry-cell belfry-unused" />;
    const suppression = suppressionOf(item, channel);
    // A blocked switch stays focusable, so that a screen reader reaches its explanation.
    const isBlocked = suppression && !suppression.can_lift;
    return (
      <label key={channel} className="belfry-cell">
        <span>{texts[channel]}</span>
        <input
          className="belfry-switch"
          type="checkbox"
          role="switch"
          aria-label={`${item.title}: ${texts[channel]}`}
          aria-describedby={suppression && `${id}-${channel}`}
          aria-disabled={isBlocked}
          checked={item.channels[channel]}
          disabled={item.required}
          onChange={({ target }) => !isBlocked && setChannel(channel, target.checked)}
        />
      </label>
    );
  }

  function renderNote(channel: Channel) {
    const suppression = suppressionOf(item, channel);
    if (!suppression) return null;
    return (
      <p key={channel} className="belfry-note">
        <span id={`${id}-${channel}`}>
          {texts[channel]}: {explain(suppression)}
        </span>
        {!suppression.can_lift && !item.required && (
          <label>
            <input
              type="checkbox"
              checked={item.otherAddresses?.[channel] ?? false}
              onChange={({ target }) => setChannel(channel, target.checked)}
            />
            {texts.otherAddresses}
          </label>
        )}
      </p>
    );
  }

  return (
    <div className="belfry-row belfry-class" role="group" aria-label={item.title}>
      <div className="belfry-row-title">
        <span dir="auto">{hasHeading ? texts.otherMessages : item.title}</span>
        {!hasHeading && <ClassButton item={item} />}
        {item.required && (
          <span className="belfry-tag">
            <Icon name="lock" />
            {texts.required}
          </span>
        )}
      </div>
      {item.frequencies && (
        <label className="belfry-cell belfry-frequency">
          <span>{texts.frequency}</span>
          <select
            className="belfry-input"
            aria-label={`${item.title}: ${texts.frequency}`}
            value={item.frequency}
            onChange={({ target }) => void client.preferences.setFrequency(item.name, target.value as Frequency)}
          >
            {item.frequencies.map((frequency) => (
              <option key={frequency} value={frequency}>
                {texts[frequency]}
              </option>
            ))}
          </select>
        </label>
      )}
      {columns.map(renderSwitch)}
      {columns.map(renderNote)}
    </div>
  );
}
