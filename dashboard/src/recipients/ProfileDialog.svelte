<!-- The dialog that corrects a stored profile, or adds one. Without `id`, the dialog asks for it. -->
<script lang="ts">
  import { readRecipient, saveProfile, type Profile } from "../api/recipients";
  import { navigate } from "../shell/router.svelte";
  import { confirmAction, type Confirmation } from "../ui/confirm.svelte";
  import Field from "../ui/Field.svelte";
  import SelectField from "../ui/SelectField.svelte";
  import { timeZones } from "../ui/time-zones";
  import DataFields from "../workflows/data/DataFields.svelte";
  import { recipientHref } from "./handles";
  import { toForm, toPatch } from "./profile-patch";

  let { id, profile, onsaved }: { id?: string; profile?: Profile; onsaved?: () => void } = $props();
  let form = $state(toForm());
  let newId = $state("");

  const label = $derived(profile ? "Edit profile" : id ? "Add profile" : "Add recipient");
  const zones = $derived([{ value: "", label: "Not set" }, ...new Set([...timeZones(), profile?.time_zone ?? "UTC"])]);

  export function open(): void {
    const before = toForm(profile);
    form = toForm(profile);
    newId = "";
    const run = async (confirmation: Confirmation): Promise<string> => {
      const recipient = id ?? newId.trim();
      await saveProfile({ recipient, is_new: !profile, profile: toPatch(before, form) }, confirmation);
      onsaved?.();
      if (!id) navigate(recipientHref({ id: recipient, link: (await readRecipient(recipient)).link }));
      return profile ? "The profile was saved." : "The recipient was added.";
    };
    confirmAction({
      label: "Save",
      title: label,
      description: profile
        ? "If your application sends this profile to Belfry, correct it there too, or its next update will undo this."
        : "Use the ID that your application has for this person.",
      isReasonOptional: !profile,
      content: fields,
      run,
    });
  }
</script>

{#snippet fields()}
  {#if !id}<Field label="Recipient ID" required maxlength={255} bind:value={newId} />{/if}
  <Field label="Name" maxlength={255} bind:value={form.name} />
  <Field
    label="Email"
    hint={profile?.email ? "To change it, replace it with the whole new address." : undefined}
    bind:value={form.email}
  />
  <Field label="Phone" hint="With its country code, such as +46701740606." bind:value={form.phone} />
  <div class="pair">
    <Field label="Locale" placeholder="Such as de" bind:value={form.locale} />
    <SelectField label="Time zone" options={zones} bind:value={form.time_zone} />
  </div>
  <DataFields legend="Attributes" bind:rows={form.attributes} />
{/snippet}

<style>
  .pair {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    gap: 12px;
  }
</style>
