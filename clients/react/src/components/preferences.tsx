"use client";

import type { CSSProperties } from "react";

import { type Channel, CHANNELS, type ClassPreference } from "../core/preferences.js";
import { usePreferences } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { Icon } from "./icon.js";
import { Placeholder, SaveError } from "./states.js";
import { TopicList } from "./topic-list.js";

export interface PreferencesProps {
  /** The names of the classes to show, in this order. Defaults to all. */
  classes?: readonly string[];
  /** Whether to list the recipient's topics. Defaults to true; they are left out if the token lacks `topics`. */
  showTopics?: boolean;
  /** Returns the text to show for a topic's name. */
  topicTitle?: (topic: string) => string;
  className?: string;
  style?: CSSProperties;
}

/** A switch for each class and channel, and the recipient's topics. Each change is saved at once. */
export function Preferences({
  classes: names,
  showTopics = true,
  topicTitle,
  className = "",
  style,
}: PreferencesProps) {
  const { texts, theme } = useBelfry();
  const { classes: allClasses, status, saveError, refresh } = usePreferences();
  const classes = names?.flatMap((name) => allClasses.filter((item) => item.name === name)) ?? allClasses;
  const columns = CHANNELS.filter((channel) => classes.some(({ channels }) => channel in channels));
  return (
    <div className={`belfry belfry-preferences ${className}`} style={style} data-theme={theme}>
      <section className="belfry-card" aria-label={texts.preferencesTitle}>
        <div className="belfry-card-header">
          <h2 className="belfry-heading">{texts.preferencesTitle}</h2>
          <p>{texts.preferencesDescription}</p>
        </div>
        <SaveError error={saveError} />
        <Placeholder status={status} refresh={refresh} />
        {status === "ready" && classes.length === 0 && <p className="belfry-empty">{texts.emptyPreferences}</p>}
        {classes.length > 0 && (
          <div className="belfry-columns" aria-hidden="true">
            {columns.map((channel) => (
              <span key={channel}>{texts[channel]}</span>
            ))}
          </div>
        )}
        {classes.map((item) => (
          <ClassRow key={item.name} item={item} columns={columns} />
        ))}
      </section>
      {showTopics && <TopicList topicTitle={topicTitle} />}
    </div>
  );
}

function ClassRow({ item, columns }: { item: ClassPreference; columns: Channel[] }) {
  const { client, texts } = useBelfry();
  return (
    <div className="belfry-row belfry-class" role="group" aria-label={item.title}>
      <div className="belfry-row-title">
        <span dir="auto">{item.title}</span>
        {item.required && (
          <span className="belfry-tag">
            <Icon name="lock" />
            {texts.required}
          </span>
        )}
      </div>
      {columns.map((channel) =>
        channel in item.channels ? (
          <label key={channel} className="belfry-cell">
            <span>{texts[channel]}</span>
            <input
              className="belfry-switch"
              type="checkbox"
              role="switch"
              aria-label={`${item.title}: ${texts[channel]}`}
              checked={item.channels[channel]}
              disabled={item.required}
              onChange={(event) => void client.preferences.setChannel(item.name, channel, event.target.checked)}
            />
          </label>
        ) : (
          <span key={channel} className="belfry-cell belfry-unused" />
        ),
      )}
    </div>
  );
}
