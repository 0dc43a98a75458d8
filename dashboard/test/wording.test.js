import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { Wording } = await importSource("editor/wording/wording.ts");
const { Translation } = await importSource("editor/wording/translation.ts");
const { CHANNELS, channelsOf, starterFiles, withChannel, withoutChannel } =
  await importSource("editor/wording/channels.ts");
const { variablesFor } = await importSource("editor/wording/variables.ts");
const { spansOf } = await importSource("ui/block-kit.ts");

function open(files, locale = "en") {
  const draft = { files };
  return new Wording(draft, () => new Translation(draft.files, locale, ["en", "de"]));
}

function edited(part, text, values) {
  const wording = open({ [part]: text });
  for (const [field, value] of Object.entries(values)) wording.set(part, field, value);
  return wording.draft.files[part];
}

const valuesIn = (part, text) => open({ [part]: text }).valuesOf(part);

test("every field of the built-in templates can be changed and changed back without a trace", () => {
  const root = new URL("../../templates/", import.meta.url);
  const paths = readdirSync(root, { recursive: true }).filter((path) => /(subject|text|sms|push)\.\w+$/.test(path));
  assert(paths.length > 30);
  for (const path of paths) {
    const part = path.split("/").at(-1);
    const text = readFileSync(new URL(path, root), "utf8");
    const wording = open({ [part]: text });
    for (const { name, value } of CHANNELS.flatMap((channel) => wording.fieldsOf(channel)).filter(
      (field) => field.part === part,
    )) {
      assert.notEqual(value, undefined, `${path}: ${name}`);
      wording.set(part, name, 'x {{ "');
      wording.set(part, name, value);
    }
    assert.equal(wording.draft.files[part], text, path);
  }
});

test("push fields escape their text, but not their tags", () => {
  const body = 'Say "hi"\n\tin C:\\new\\ 😀';
  const text = edited("push.json", '{"title": "", "badge": 1.50}', { body, buttonLabel: '"Go"' });
  assert.deepEqual(JSON.parse(text), { title: "", badge: 1.5, body, actions: [{ id: "open", title: '"Go"' }] });
  assert.match(text, /1\.50/);
  const title = '"{{ name|default("a \\" }} b") }}"\\';
  const tagged = edited("push.json", text, { title });
  assert(tagged.startsWith('{"title": "\\"{{ name|default("a \\" }} b") }}\\"\\\\",'));
  assert.deepEqual(valuesIn("push.json", tagged), { title, body, link: "", buttonLabel: '"Go"', buttonLink: "" });
});

test("a half-typed tag stays in its field", () => {
  const wording = open({ "push.json": '{"title": "a", "body": "{{ b }}"}' });
  const title = '{{ name|default("you") }}';
  for (let length = 0; length <= title.length; length++) wording.set("push.json", "title", title.slice(0, length));
  assert.equal(wording.draft.files["push.json"], `{"title": "${title}", "body": "{{ b }}"}`);
});

test("logic that fields cannot express is left to the source", () => {
  for (const [text, field] of [
    ['{"title": {{ name|tojson }}}', "title"],
    ['{"title": {% if a %}"x"{% else %}"y"{% endif %}}', "title"],
    ['{"body": ""{% if a %}, "title": "x"{% else %}, "title": "y"{% endif %}}', "title"],
    ['{"title": "{% raw %}{{ \\" }}{% endraw %}"}', "title"],
    ['{"title": "\\u007b{ a }}"}', "title"],
    ['{"title": "", "actions": [{"id": "a"}, {"id": "b"}]}', "buttonLabel"],
    ['{"title": "", "actions": [{"id": "a", "icon": "b"}]}', "buttonLabel"],
    ['{ {% if a %}"title": ""{% endif %} }', "link"],
  ]) {
    assert.equal(valuesIn("push.json", text)[field], undefined, text);
    assert.equal(edited("push.json", text, { [field]: "new" }), text);
  }
});

test("the button is the last paragraph of the Markdown", () => {
  const values = {
    body: "Hi",
    buttonLabel: "Open [{{ items[0] }}]",
    buttonLink: '{{ url|default("https://a.test") }}',
  };
  const text = edited("body.md", "{% set a = 1 %}\nHello\n", values);
  assert.equal(text, `{% set a = 1 %}\nHi\n\n[Open \\[{{ items[0] }}\\]](${values.buttonLink} "button")\n`);
  assert.deepEqual(valuesIn("body.md", text), values);
  assert.match(edited("body.md", text, { buttonLink: "https://a.test/b (c)" }), /\/b%20%28c%29 "button"/);
  assert.equal(edited("body.md", text, { buttonLabel: "", buttonLink: "" }), "{% set a = 1 %}\nHi\n");
  const body = '{% if url %}\n\n[Open]({{ url }} "button")\n{% endif %}';
  assert.deepEqual(valuesIn("body.md", body), { body, buttonLabel: "", buttonLink: "" });
});

test("editing an inherited body copies all its parts, and leaves the original alone", () => {
  const files = { "text.txt": "Hello", "html.html": "<p>Hello</p>", "subject.txt": "Hi" };
  const wording = open(files, "de");
  wording.set("text.txt", "body", "Hallo");
  assert.deepEqual(wording.draft.files, { ...files, "de/text.txt": "Hallo", "de/html.html": "<p>Hello</p>" });
  assert.deepEqual(open({ ...files, "de/body.md": "" }, "de").translation.bodyParts, ["body.md"]);
});

test("sample values keep their types and digits", () => {
  const wording = open({ "sample.json": '{"order": {"id": "7", "total": 19.90}, "items": [{"n": 1}]}' });
  wording.set("sample.json", "order.id", "8");
  for (const typed of ["2.", "2.5"]) wording.set("sample.json", "items[0].n", typed);
  wording.addVariable("order.buyer.name", 'A "B"');
  const text = wording.draft.files["sample.json"];
  assert.deepEqual(JSON.parse(text), {
    order: { id: "8", total: 19.9, buyer: { name: 'A "B"' } },
    items: [{ n: 2.5 }],
  });
  assert.match(text, /19\.90/);
  assert.throws(() => wording.addVariable("order.id.x", "1"), /order.id already has a value/);
  assert.throws(() => wording.addVariable("belfry.x", "1"), /reserved/);
});

test("changing channels keeps comments, other channels and shared files", () => {
  const meta = "channels = [\n  'apns', # not \"sms\" [yet]\n  'inbox',\n  'webhook',\n]\n";
  const files = { "meta.toml": meta, "push.json": "{}", "de/push.json": "{}" };
  assert.deepEqual(channelsOf(files), ["inbox", "push"]);
  const withoutPush = withoutChannel(files, "push");
  assert.deepEqual(withoutPush, { ...files, "meta.toml": meta.replace("'apns', ", "") });
  const changed = withoutChannel(withChannel(withoutPush, "sms"), "inbox");
  assert.deepEqual(Object.keys(changed).sort(), ["meta.toml", "sms.txt"]);
  assert.match(changed["meta.toml"], /\[yet\]\s+'webhook', "sms",\n\]/);
});

test("a variable gets a fallback if it can be missing, and is encoded inside a link", () => {
  const wording = open({
    "sample.json": '{"a": 1, "b": 2, "c": 3}',
    "sms.txt": '{% if b is defined %}{{ c|default("x") }}{% endif %}',
  });
  const sources = (locale, kind) => variablesFor(wording, locale, { kind, isFirst: false }).map(({ source }) => source);
  assert.deepEqual(sources("de", "line").slice(0, 4), [
    "{{ a }}",
    '{{ b|default("") }}',
    '{{ c|default("x") }}',
    '{{ belfry.recipient.name|default("") }}',
  ]);
  assert.equal(sources("en", "link")[0], "{{ a|urlencode }}");
});

test("after a batch, a new variable belongs to each item", () => {
  const wording = open(starterFiles([], true));
  assert.equal(wording.addTriggerVariable("plan", "Team"), "items[0].data.plan");
  assert.deepEqual(
    JSON.parse(wording.draft.files["sample.json"]).items.map(({ data }) => data.plan),
    ["Team", "Team"],
  );
});

test("WhatsApp parameters are lines, unless that would change their meaning", () => {
  const part = "whatsapp.json";
  for (const [typed, parameters] of [
    ['{{ name }}\n"A" = $1', ["{{ name }}", '"A" = $1']],
    ["name = {{ name }}\nsum = a = $1", { name: "{{ name }}", sum: "a = $1" }],
  ]) {
    const text = edited(part, '{"template": "t", "code": "1"}', { parameters: `${typed}\n` });
    assert.deepEqual(JSON.parse(text), { template: "t", code: "1", parameters });
    assert.equal(valuesIn(part, text).parameters, typed);
  }
  for (const source of ['["a = b"]', "[1]", "{{ list }}", '["a"{% if b %}, "b"{% endif %}]']) {
    assert.equal(valuesIn(part, `{"template": "t", "parameters": ${source}}`).parameters, undefined, source);
  }
});

test("a WhatsApp template for Twilio needs no name", () => {
  const starter = starterFiles(["whatsapp"], false)["whatsapp.json"];
  const text = edited("whatsapp.json", starter, { template: "", language: "", content_sid: "HX1" });
  assert.deepEqual(JSON.parse(text), { template: null, content_sid: "HX1" });
  assert.equal(valuesIn("whatsapp.json", text).template, "");
});

test("the Slack preview shows an author's link as a link, and an escaped one as text", () => {
  assert.deepEqual(spansOf({ type: "mrkdwn", text: "_<https://a.test/_/|Plan>_ a_b_c &lt;!here&gt; &amp;lt;" }), [
    { text: "Plan", styles: ["italic", "link"] },
    { text: " a_b_c <!here> &lt;", styles: [] },
  ]);
});

test("a preview's class replaces the template's, or goes before its tables", async () => {
  const { withClass } = await importSource("editor/wording/meta.ts");
  const locale = 'locale = "en"\n';
  const added = `${locale}class = "marketing"\n`;
  assert.equal(withClass(locale.trim(), "marketing"), added);
  assert.equal(withClass(`${locale}class = 'receipt' # old`, "marketing"), added);
  assert.equal(withClass(`${locale}[headers]\nclass = "a"`, "marketing"), `${added}[headers]\nclass = "a"\n`);
});
