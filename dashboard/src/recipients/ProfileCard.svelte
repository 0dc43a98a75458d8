<script lang="ts">
  import Eye from "@lucide/svelte/icons/eye";
  import Pencil from "@lucide/svelte/icons/pencil";
  import { request } from "../api/client";
  import type { Addresses, Profile } from "../api/recipients";
  import Actions from "../ui/Actions.svelte";
  import Card from "../ui/Card.svelte";
  import { buttonFor, type Action } from "../ui/confirm.svelte";
  import ProfileDialog from "./ProfileDialog.svelte";

  /** `known` has the unmasked addresses, if the role sees them without asking. */
  let { id, profile, known }: { id: string; profile: Profile; known?: Addresses } = $props();
  let revealed = $state.raw<Addresses>();
  let dialog = $state<ProfileDialog>();

  const unmasked = $derived(known ?? revealed);
  const { email, phone } = $derived(unmasked ?? profile);
  const facts = $derived([
    ["Email", email],
    ["Phone", phone],
    ["Locale", profile.locale],
    ["Time zone", profile.time_zone],
    ...(profile.avatar_url ? [["Avatar URL", profile.avatar_url]] : []),
    ...Object.entries(profile.attributes ?? {}),
  ]);

  const unmask: Action = {
    label: "Show addresses",
    description: "This shows the recipient's unmasked email address and phone number.",
    async run(confirmation) {
      revealed = await request<Addresses>("POST", "/admin/api/addresses", { ...confirmation, body: { recipient: id } });
      return "";
    },
  };
</script>

<Card title="Profile">
  {#snippet actions()}
    <Actions
      label="Actions for the profile"
      size="sm"
      items={[
        !!(email || phone) && !unmasked && buttonFor(unmask, "reveal", Eye),
        {
          label: "Edit profile",
          icon: Pencil,
          permission: "edit_profiles",
          button: "secondary",
          onselect: () => dialog?.open(),
        },
      ]}
    />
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
<ProfileDialog
  bind:this={dialog}
  {id}
  profile={{ ...profile, email: email ?? undefined, phone: phone ?? undefined }}
  onsaved={() => (revealed = undefined)}
/>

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
