// The images of an email that is shown in a frame. Until the user loads them, showing it contacts no other host.

const IMAGE_PLACEHOLDER = `data:image/svg+xml;base64,${btoa(
  '<svg xmlns="http://www.w3.org/2000/svg" width="120" height="36"><rect width="120" height="36" rx="6" fill="#dde1e7"/>' +
    '<path d="m49 26 7-10 5 6 3-3 7 7z" fill="#8793a6"/><circle cx="66" cy="13" r="2.5" fill="#8793a6"/></svg>',
)}`;

/** Replaces remote and attached images, so that they do not look broken. A relative URL is broken for recipients too. */
const withImagePlaceholders = (html: string): string =>
  html.replace(/<img\s[^<>]*/gi, (tag) =>
    tag
      .replace(/\ssrcset\s*=\s*("[^"]*"|'[^']*'|\S+)/i, "")
      .replace(/\ssrc\s*=\s*(?=["']?(?:https?:|cid:|\/\/))("[^"]*"|'[^']*'|\S+)/i, ` src="${IMAGE_PLACEHOLDER}"`),
  );

export const hasBlockedImages = (html: string): boolean =>
  /(\s(src|background)\s*=|url\()\s*["']?(https?:|cid:|\/\/)/i.test(html);

/** Belfry's own pixel would count the view as an open by the recipient. */
const withoutOpenPixel = (html: string): string => html.replace(/https?:[^\s"'<>()]*\/u\/[\w-]+\/open\b/gi, "data:,");

/** The source of the frame. Its policy comes first, and nothing in the email can loosen it. */
export function frameSource(html: string, loadsImages: boolean): string {
  if (loadsImages) return `<meta name="referrer" content="no-referrer">${withoutOpenPixel(html)}`;
  return `<meta http-equiv="Content-Security-Policy" content="img-src data:">${withImagePlaceholders(html)}`;
}
