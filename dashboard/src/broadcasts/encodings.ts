// The encodings that a file of people can have, and how its lines read in one. The browser and the server both follow
// the WHATWG Encoding Standard, so they read the same text.
import type { ApiError } from "../api/errors";

export const ENCODINGS = [
  { value: "windows-1252", label: "Western European (Windows-1252): English, French, German, Spanish, Nordic" },
  { value: "iso-8859-15", label: "Western European (ISO-8859-15)" },
  { value: "macintosh", label: "Western European, from a Mac (Mac Roman)" },
  { value: "windows-1250", label: "Central European (Windows-1250): Czech, Polish, Hungarian, Romanian" },
  { value: "iso-8859-2", label: "Central European (ISO-8859-2)" },
  { value: "windows-1257", label: "Baltic (Windows-1257): Estonian, Latvian, Lithuanian" },
  { value: "windows-1251", label: "Cyrillic (Windows-1251): Russian, Ukrainian, Bulgarian, Serbian" },
  { value: "koi8-r", label: "Cyrillic (KOI8-R)" },
  { value: "windows-1253", label: "Greek (Windows-1253)" },
  { value: "windows-1254", label: "Turkish (Windows-1254)" },
  { value: "windows-1255", label: "Hebrew (Windows-1255)" },
  { value: "windows-1256", label: "Arabic (Windows-1256)" },
  { value: "windows-874", label: "Thai (Windows-874)" },
  { value: "windows-1258", label: "Vietnamese (Windows-1258)" },
  { value: "gbk", label: "Simplified Chinese (GBK, GB18030)" },
  { value: "big5", label: "Traditional Chinese (Big5)" },
  { value: "shift_jis", label: "Japanese (Shift JIS)" },
  { value: "euc-jp", label: "Japanese (EUC-JP)" },
  { value: "euc-kr", label: "Korean (EUC-KR)" },
  { value: "utf-16le", label: "Unicode (UTF-16)" },
];

export interface SampleLine {
  line: number;
  text: string;
}

const MAX_SAMPLES = 8;
const EXCERPT_LENGTH = 120;
const CHUNK_BYTES = 1 << 20;
const NON_ASCII = /\P{ASCII}/gu;
/** A carriage return at the end of a chunk may be half of a line break. */
const LINE_BREAK = /\r?\n|\r(?!$)/;

/** Whether choosing an encoding can fix this error. It cannot if the file has a byte order mark, which always wins. */
export async function needsEncoding(file: Blob, { errors }: ApiError): Promise<boolean> {
  if (!errors?.some(({ code }) => code === "invalid_encoding")) return false;
  const start = new Uint8Array(await file.slice(0, 3).arrayBuffer());
  return !/^(efbbbf|fffe|feff)/.test(Array.from(start, (byte) => byte.toString(16).padStart(2, "0")).join(""));
}

function excerpt(text: string, around: number): string {
  const start = Math.max(0, Math.min(around - EXCERPT_LENGTH / 2, text.length - EXCERPT_LENGTH));
  const end = start + EXCERPT_LENGTH;
  return `${start > 0 ? "…" : ""}${text.slice(start, end)}${end < text.length ? "…" : ""}`;
}

/**
 * Returns the first lines that each have a non-ASCII character which no earlier line has. Encodings agree on many
 * letters, so the one that tells them apart can be far down the file.
 */
export async function sampleLines(file: Blob, encoding: string): Promise<SampleLine[]> {
  const decoder = new TextDecoder(encoding);
  const samples: SampleLine[] = [];
  const seen = new Set<string>();
  let line = 1;
  let unfinished = "";
  for (let offset = 0; offset < file.size; offset += CHUNK_BYTES) {
    const stream = offset + CHUNK_BYTES < file.size;
    const bytes = await file.slice(offset, offset + CHUNK_BYTES).arrayBuffer();
    const texts = (unfinished + decoder.decode(bytes, { stream })).split(LINE_BREAK);
    // A JSON file can be one long line, which is searched a chunk at a time.
    unfinished = stream && (texts.at(-1) ?? "").length < CHUNK_BYTES / 2 ? (texts.at(-1) ?? "") : "";
    for (const [index, text] of (unfinished ? texts.slice(0, -1) : texts).entries()) {
      let shownUpTo = -1;
      for (const { 0: character, index: position } of text.matchAll(NON_ASCII)) {
        if (seen.has(character)) continue;
        seen.add(character);
        if (position < shownUpTo) continue;
        if (samples.push({ line: line + index, text: excerpt(text, position) }) === MAX_SAMPLES) return samples;
        shownUpTo = Math.max(position + EXCERPT_LENGTH / 2, EXCERPT_LENGTH);
      }
    }
    line += texts.length - 1;
  }
  return samples;
}
