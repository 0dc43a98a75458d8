// The images of an email that is shown in a frame. The page's policy allows only data URLs, so that showing an email
// contacts no other host and counts as no open.

const IMAGE_PLACEHOLDER = `data:image/svg+xml;base64,${btoa(
  '<svg xmlns="http://www.w3.org/2000/svg" width="120" height="36"><rect width="120" height="36" rx="6" fill="#dde1e7"/>' +
    '<path d="m49 26 7-10 5 6 3-3 7 7z" fill="#8793a6"/><circle cx="66" cy="13" r="2.5" fill="#8793a6"/></svg>',
)}`;

/** Replaces remote and attached images, so that they do not look broken. A relative URL is broken for recipients too. */
export const withImagePlaceholders = (html: string): string =>
  html.replace(/<img\s[^<>]*/gi, (tag) =>
    tag
      .replace(/\ssrcset\s*=\s*("[^"]*"|'[^']*'|\S+)/i, "")
      .replace(/\ssrc\s*=\s*(?=["']?(?:https?:|cid:|\/\/))("[^"]*"|'[^']*'|\S+)/i, ` src="${IMAGE_PLACEHOLDER}"`),
  );

export const hasBlockedImages = (html: string): boolean =>
  /(\s(src|background)\s*=|url\()\s*["']?(https?:|cid:|\/\/)/i.test(html);
