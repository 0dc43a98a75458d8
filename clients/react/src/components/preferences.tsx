"use client";

import type { CSSProperties } from "react";

import { CHANNELS } from "../core/preferences.js";
import { usePreferences } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { ClassGroups } from "./class-groups.js";
import { ClassRow } from "./class-row.js";
import { QuietHoursSetting } from "./quiet-hours.js";
import { Placeholder, SaveError } from "./states.js";
import { TopicList } from "./topic-list.js";

export interface PreferencesProps {
  /** The names of the classes and categories to show, in this order. Defaults to those that are sent. */
  classes?: readonly string[];
  /** Whether to list the recipient's topics. Defaults to true; they are left out if the token lacks `topics`. */
  showTopics?: boolean;
  /** Returns the text to show for a topic's name. Defaults to the topic's title, or else its name. */
  topicTitle?: (topic: string) => string;
  /** Whether the recipient can set their own quiet hours. Defaults to true. */
  showQuietHours?: boolean;
  className?: string;
  style?: CSSProperties;
}

/** A switch for each category and channel, and the recipient's frequencies, quiet hours and topics. */
export function Preferences({
  classes: names,
  showTopics = true,
  topicTitle,
  showQuietHours = true,
  className = "",
  style,
}: PreferencesProps) {
  const { texts, theme } = useBelfry();
  const { classes: allClasses, status, saveError, refresh } = usePreferences();
  const named = names?.flatMap((name) => allClasses.filter((item) => item.name === name));
  const classes = named ?? allClasses.filter(({ unused }) => !unused);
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
            {classes.some(({ frequencies }) => frequencies) && (
              <span className="belfry-frequency">{texts.frequency}</span>
            )}
            {columns.map((channel) => (
              <span key={channel}>{texts[channel]}</span>
            ))}
          </div>
        )}
        {named ? (
          named.map((item) => (
            <ClassRow
              key={item.name}
              item={item}
              columns={columns}
              isBesideCategories={named.some(({ parent }) => parent === item.name)}
            />
          ))
        ) : (
          <ClassGroups items={allClasses} columns={columns} />
        )}
        {showQuietHours && <QuietHoursSetting />}
      </section>
      {showTopics && <TopicList topicTitle={topicTitle} />}
    </div>
  );
}
