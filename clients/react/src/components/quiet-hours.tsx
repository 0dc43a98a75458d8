import { type KeyboardEvent, useId, useState } from "react";

import type { QuietHours } from "../core/preferences.js";
import { usePreferences } from "../hooks.js";
import { useBelfry } from "../provider.js";

const overnight = (): QuietHours => ({
  start: "22:00",
  end: "07:00",
  time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
});

/** The recipient's own quiet hours. */
export function QuietHoursSetting() {
  const { texts } = useBelfry();
  const { quietHours, inheritsQuietHours, setQuietHours } = usePreferences();
  const descriptionId = useId();
  return (
    <div className="belfry-row belfry-quiet-hours" role="group" aria-label={texts.quietHoursTitle}>
      <div className="belfry-row-title">
        {texts.quietHoursTitle}
        <small id={descriptionId}>{inheritsQuietHours ? texts.quietHoursInherited : texts.quietHoursDescription}</small>
      </div>
      <label className="belfry-cell">
        <input
          className="belfry-switch"
          type="checkbox"
          role="switch"
          aria-label={texts.quietHoursTitle}
          aria-describedby={descriptionId}
          aria-disabled={inheritsQuietHours}
          checked={quietHours !== null}
          onChange={({ target }) => !inheritsQuietHours && void setQuietHours(target.checked ? overnight() : null)}
        />
      </label>
      {quietHours && <TimeFields saved={quietHours} />}
    </div>
  );
}

/** Has a button, because a half-typed time is also a valid one. It is no `<form>`, because the app's may enclose it. */
function TimeFields({ saved }: { saved: QuietHours }) {
  const { client, texts } = useBelfry();
  const [draft, setDraft] = useState<QuietHours>();
  const hours = draft ?? saved;
  const isInvalid = !hours.start || !hours.end || hours.start === hours.end;
  const zones = new Set([saved.time_zone ?? "", ...Intl.supportedValuesOf("timeZone")]);

  async function save() {
    if (!draft || isInvalid) return;
    if (await client.preferences.setQuietHours(draft)) setDraft((current) => (current === draft ? undefined : current));
  }

  function saveOnEnter(event: KeyboardEvent) {
    if (event.key !== "Enter") return;
    event.preventDefault();
    void save();
  }

  const timeField = (field: "start" | "end", label: string) => (
    <label>
      {label}
      <input
        className="belfry-input"
        type="time"
        value={hours[field]}
        onKeyDown={saveOnEnter}
        onChange={({ target }) => setDraft({ ...hours, [field]: target.value })}
      />
    </label>
  );

  return (
    <div className="belfry-fields">
      {timeField("start", texts.quietHoursStart)}
      {timeField("end", texts.quietHoursEnd)}
      <label>
        {texts.timeZone}
        <select
          className="belfry-input"
          value={hours.time_zone ?? ""}
          onChange={({ target }) => setDraft({ ...hours, time_zone: target.value || undefined })}
        >
          {[...zones].map((zone) => (
            <option key={zone} value={zone}>
              {zone.replaceAll("_", " ") || texts.profileTimeZone}
            </option>
          ))}
        </select>
      </label>
      <button type="button" className="belfry-button" aria-disabled={!draft || isInvalid} onClick={() => void save()}>
        {texts.save}
      </button>
      {isInvalid && (
        <p className="belfry-note belfry-error" role="alert">
          {texts.quietHoursInvalid}
        </p>
      )}
    </div>
  );
}
