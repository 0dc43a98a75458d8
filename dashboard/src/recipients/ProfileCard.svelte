<script lang="ts">
  import Eye from "@lucide/svelte/icons/eye";
  import { request } from "../api/client";
  import type { Addresses, Profile } from "../api/recipients";
  import ActionButton from "../ui/ActionButton.svelte";
  import Card from "../ui/Card.svelte";
  import type { Confirmation } from "../ui/confirm.svelte";
  import ProfileButton from "./ProfileButton.svelte";

  let { id, profile }: { id: string; profile: Profile } = $props();
  let unmasked = $state.raw<Addresses>();

  const { email, phone } = $derived(unmasked ?? profile);
  const facts = $derived([
    ["Email", email],
    ["Phone", phone],
    ["Locale", profile.locale],
    ["Time zone", profile.time_zone],
    ...(profile.avatar_url ? [["Avatar URL", profile.avatar_url]] : []),
    ...Object.entries(profile.attributes ?? {}),
  ]);

  async function unmask(confirmation: Confirmation) {
    unmasked = await request<Addresses>("POST", "/admin/api/addresses", { ...confirmation, body: { recipient: id } });
    return "";
  }
</script>

<Card title="Profile">
  {#snippet actions()}
    {#if (email || phone) && !unmasked}
      <ActionButton
        label="Show addresses"
        description="This shows the recipient's unmasked email address and phone number."
        permission="reveal"
        size="sm"
        icon={Eye}
        run={unmask}
      />
    {/if}
    <ProfileButton {id} profile={{ ...profile, ...unmasked }} onsaved={() => (unmasked = undefined)} />
  {/snippet}
  <dl>
    {#each facts as [label, value], index (index)}
      <div>
        <dt>{label}</dt>
        <dd>{value ?? "–"}</dd>
      </div>
    {/each}
  </dl>
</Card>

<style>
  dl {
    display: grid;
    grid-template-columns: repeat(4, minmax(0, 1fr));
    gap: 12px 24px;
    font-size: var(--text-sm);
    overflow-wrap: anywhere;
    @media (max-width: 640px) {
      grid-template-columns: repeat(2, minmax(0, 1fr));
    }
  }
  dt {
    color: var(--muted);
    font-size: var(--text-xs);
  }
</style>
