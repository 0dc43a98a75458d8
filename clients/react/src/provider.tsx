"use client";

import { createContext, type ReactNode, useContext, useEffect, useInsertionEffect, useMemo, useRef } from "react";

import { type BelfryClient, type ClientOptions, createClient, logError } from "./core/client.js";
import { defaultTexts, type Texts } from "./texts.js";

export type Theme = "light" | "dark" | "system";

export type BelfryProviderProps = ClientOptions & {
  /** Defaults to `light`. */
  theme?: Theme;
  texts?: Partial<Texts>;
  children?: ReactNode;
};

interface BelfryContext {
  client: BelfryClient;
  theme: Theme;
  texts: Texts;
  locale: string | undefined;
}

const Context = createContext<BelfryContext | undefined>(undefined);

/** Connects the hooks and components below it to one recipient. Give it a `key` that changes with the user. */
export function BelfryProvider(props: BelfryProviderProps) {
  const { url, tokenUrl, workspace, pageSize, backoff: { baseMs, maxMs } = {}, theme = "light", texts } = props;
  const { vapidKey, serviceWorkerUrl, streamWhileHidden } = props;
  const locale = props.locale?.replaceAll("_", "-") || undefined;
  const hasGetToken = props.getToken !== undefined;
  // Callbacks are usually written inline, so a new one must not create a new client.
  const latest = useRef(props);
  useInsertionEffect(() => {
    latest.current = props;
  });
  const client = useMemo(
    () =>
      createClient({
        ...{ url, tokenUrl, workspace, locale, pageSize, vapidKey, serviceWorkerUrl, backoff: { baseMs, maxMs } },
        streamWhileHidden,
        getToken: hasGetToken ? () => latest.current.getToken?.(workspace) : undefined,
        onError: (error) => (latest.current.onError ?? logError)(error),
      } as ClientOptions),
    [url, tokenUrl, workspace, hasGetToken, locale, pageSize, vapidKey, serviceWorkerUrl, baseMs, maxMs, streamWhileHidden],
  );
  useEffect(() => (vapidKey ? client.push.keepSubscribed() : undefined), [client, vapidKey]);
  const value = useMemo(() => {
    const replacements = Object.entries(texts ?? {}).filter(([, text]) => text !== undefined);
    return { client, theme, locale, texts: { ...defaultTexts, ...Object.fromEntries(replacements) } };
  }, [client, theme, locale, texts]);
  return <Context.Provider value={value}>{props.children}</Context.Provider>;
}

export function useBelfry(): BelfryContext {
  const context = useContext(Context);
  if (!context) throw new Error("Belfry's hooks and components must be used inside <BelfryProvider>.");
  return context;
}
