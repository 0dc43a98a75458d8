const SAFE_PROTOCOLS = ["http:", "https:", "mailto:", "tel:"];

/** Returns the link if it is relative or has a safe scheme. A `javascript:` link would run as the page's user. */
export function safeLink(link: unknown): string | undefined {
  if (typeof link !== "string" || link.trim() === "") return undefined;
  try {
    return SAFE_PROTOCOLS.includes(new URL(link, "https://base.invalid").protocol) ? link : undefined;
  } catch {
    return undefined;
  }
}
