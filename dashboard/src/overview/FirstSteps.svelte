<!-- A checklist for a tenant and environment that no application has called. Once shown, it stays until done or dismissed. -->
<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import { DEFAULT_BRAND } from "../api/brands";
  import { get, toApiError } from "../api/client";
  import { readSettings } from "../api/settings";
  import CallExample from "../calls/CallExample.svelte";
  import { keyExample } from "../calls/examples";
  import { saveEntry } from "../configuration/actions";
  import { bodyWith } from "../configuration/body";
  import { link, router } from "../shell/router.svelte";
  import { can, session, type Permission } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import Progress from "../ui/Progress.svelte";
  import { Resource } from "../ui/resource.svelte";
  import { toast } from "../ui/toast.svelte";
  import FirstStep from "./FirstStep.svelte";
  import { inboxChanges, recommendationsFor, type Change } from "./recommended-settings";

  interface Step {
    name: "provider" | "api_key" | "api_call" | "template" | "brand" | "inbox" | "teammate";
    title: string;
    text: string;
    screen?: { label: string; path: string[]; permission: Permission };
  }

  const STEPS: Step[] = [
    {
      name: "provider",
      title: "Connect a provider",
      text: "Add an email, SMS or push provider, check it, and send yourself a test.",
      screen: { label: "Providers", path: ["providers"], permission: "administer" },
    },
    {
      name: "api_key",
      title: "Create an API key",
      text: "Give each application its own key, so that you can stop one without the others.",
      screen: { label: "API keys", path: ["api-keys"], permission: "administer" },
    },
    {
      name: "api_call",
      title: "Send from your code",
      text: `Waiting for the first message or trigger from an API key of ${router.owner}. Tests in the dashboard do not count. Until you connect a provider, a key of the test environment sends to the outbox.`,
    },
    {
      name: "template",
      title: "Write a template",
      text: "Edit and publish messages here, without a deploy.",
      screen: { label: "Templates", path: ["editor"], permission: "edit" },
    },
    {
      name: "brand",
      title: "Add your brand",
      text: "Set the sender, logo and colour that templates use.",
      screen: { label: "Your brand", path: ["brands", DEFAULT_BRAND], permission: "edit" },
    },
    {
      name: "inbox",
      title: "Turn on the in-app inbox",
      text: "Belfry stores these messages itself, so the inbox needs no account elsewhere.",
    },
    {
      name: "teammate",
      title: "Add your team",
      text: "Support staff, editors and operators each get their own role.",
      screen: { label: "Users", path: ["users"], permission: "administer" },
    },
  ];
  const INBOX_ADDED = "The inbox is on. To let browsers read it, add your app’s URL to its origins under Providers.";

  const storageKey = `first-steps:${router.owner}`;
  const callStorageKey = `first-call:${router.owner}`;
  let visibility = $state(localStorage.getItem(storageKey));
  /** Remembered, because the server looks only at recent notifications. */
  let hasSeenCall = $state(!!localStorage.getItem(callStorageKey));
  let isSaving = $state(false);

  function remember(value: "shown" | "dismissed") {
    visibility = value;
    localStorage.setItem(storageKey, value);
  }

  const status = new Resource<Record<Step["name"] | "notification", boolean> | undefined>(
    async () => (visibility === "dismissed" ? undefined : get("/admin/api/first-steps")),
    () => (visibility === "shown" ? (hasSeenCall ? 10 : 4) : undefined),
  );
  const settings = new Resource(async () => (visibility === "shown" && can("administer") ? readSettings() : undefined));
  const isDone = ({ name }: Step) => (name === "api_call" && hasSeenCall) || status.value?.[name];
  const doneCount = $derived(STEPS.filter(isDone).length);
  const inbox = $derived(settings.value?.editable ? inboxChanges(settings.value) : []);
  const recommendations = $derived(settings.value ? recommendationsFor(settings.value) : []);

  $effect(() => {
    if (!status.value) return;
    const { api_call, api_key, notification } = status.value;
    if (!visibility && !api_call && !(api_key && notification)) remember("shown");
    if (visibility === "shown" && api_call) {
      hasSeenCall = true;
      localStorage.setItem(callStorageKey, "seen");
    }
  });
  $effect(() => {
    const hasRecommendations = can("administer") && (!settings.value || recommendations.length > 0);
    if (doneCount === STEPS.length && !hasRecommendations) remember("dismissed");
  });

  async function apply(changes: Change[], message: string) {
    isSaving = true;
    try {
      for (const { entry, values } of changes) await saveEntry(entry, bodyWith(entry, values));
      toast(message);
    } catch (error) {
      toast(`Not saved: ${toApiError(error).message}`, "danger");
    }
    isSaving = false;
  }
</script>

{#if visibility === "shown" && status.value}
  <Card title="Get started" description="{doneCount} of {STEPS.length} steps done">
    {#snippet actions()}
      <Progress label="Steps done" value={doneCount} max={STEPS.length} tone="success" />
      <Button
        variant="ghost"
        size="sm"
        icon={X}
        aria-label="Dismiss the checklist"
        onclick={() => remember("dismissed")}
      />
    {/snippet}
    <ol>
      {#each STEPS as step (step.name)}
        <FirstStep title={step.title} text={step.text} isDone={isDone(step)}>
          {#if step.name === "api_call"}
            <Disclosure label="Show the call">
              <CallExample example={keyExample(["send"], session.user?.name ?? "")} />
            </Disclosure>
          {/if}
          {#snippet action()}
            {#if step.screen && can(step.screen.permission)}
              <Button size="sm" href={link(...step.screen.path)}>{step.screen.label}</Button>
            {:else if step.name === "inbox" && inbox.length}
              <Button size="sm" disabled={isSaving} onclick={() => apply(inbox, INBOX_ADDED)}>Turn on</Button>
            {/if}
          {/snippet}
        </FirstStep>
      {/each}
    </ol>
    {#if recommendations.length}
      <div>
        <h3>Recommended settings</h3>
        <small>They apply to all tenants, and you can change them later in the settings.</small>
      </div>
      <ul>
        {#each recommendations as { title, text, action: label, changes } (title)}
          <FirstStep {title} {text}>
            {#snippet action()}
              <Button size="sm" disabled={isSaving} onclick={() => apply(changes, "Saved.")}>{label}</Button>
            {/snippet}
          </FirstStep>
        {/each}
      </ul>
    {/if}
  </Card>
{/if}

<style>
  ol,
  ul {
    margin: 0 0 -12px;
    padding: 0;
  }
  h3 {
    margin-top: 8px;
  }
</style>
