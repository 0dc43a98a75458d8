// The confirmation dialogs of the template editor.
import { purgeTemplate, sendTestEmail, type PreviewRequest } from "../../api/templates";
import { listWorkflows } from "../../api/workflows";
import { link, navigate } from "../../shell/router.svelte";
import { describeTestAddress, testAddressFields } from "../../shell/test-address";
import { confirmAction } from "../../ui/confirm.svelte";
import { toast } from "../../ui/toast.svelte";
import { templateNames } from "../../workflows/data/samples";
import type { TemplateDraft } from "./draft.svelte";
import { warningsBeforePublishing } from "./findings";
import { describeOrigin, shortVersion } from "./labels";

/** Publishes a saved version, after showing its lint findings and what it could break. */
export async function confirmPublish(
  draft: TemplateDraft,
  version: string,
  label: string,
  onpublished?: () => unknown,
): Promise<void> {
  const expected = draft.live?.live ?? null;
  confirmAction({
    label,
    description:
      `New messages in ${draft.owner} will use version ${shortVersion(version)} of ${draft.name}.` +
      (draft.live ? " Messages that are already waiting, such as scheduled ones, keep the old version." : ""),
    warnings: warningsBeforePublishing(await draft.checkPublication(version)),
    isReasonOptional: true,
    async run(options) {
      await draft.publish({ version, expected }, options);
      await onpublished?.();
      return `Version ${shortVersion(version)} of ${draft.name} is published.`;
    },
  });
}

function describeFallback({ live, name }: TemplateDraft): string {
  return live?.base_origin
    ? `The ${describeOrigin(live.base_origin)} template will be sent.`
    : `Requests that name ${name} will be rejected.`;
}

async function describeWorkflows(template: string): Promise<string> {
  const { data } = await listWorkflows();
  const names = data.filter(({ definition }) => templateNames(definition).includes(template)).map(({ name }) => name);
  return names.length ? `These workflows send it: ${names.join(", ")}.` : "No published workflow sends it.";
}

export function confirmUnpublish(draft: TemplateDraft): void {
  confirmAction({
    label: "Unpublish",
    description: `${describeFallback(draft)} The history is kept.`,
    impact: () => describeWorkflows(draft.name),
    run: (options) => draft.unpublish(options).then(() => `${draft.name} is unpublished.`),
  });
}

export function confirmDelete(draft: TemplateDraft): void {
  confirmAction({
    label: "Delete all versions",
    danger: true,
    description: `This cannot be undone. ${describeFallback(draft)}`,
    impact: () => describeWorkflows(draft.name),
    async run(options) {
      await purgeTemplate(draft.name, options);
      draft.reset(draft);
      navigate(link("editor"));
      return "";
    },
  });
}

export function confirmTest(draft: TemplateDraft, body: PreviewRequest): void {
  confirmAction({
    label: "Send me a test",
    description: `The email in the preview, including unsaved changes, goes to ${describeTestAddress()}.`,
    reason: "a test",
    fields: testAddressFields(),
    async run(options, { to }) {
      const { id } = await sendTestEmail(draft.name, { ...body, to }, options);
      toast(`The test to ${to ?? describeTestAddress()} was accepted as ${id}.`, "success", {
        label: "Open the test",
        href: link("notification", id),
      });
      return "";
    },
  });
}
