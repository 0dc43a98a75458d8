<!-- What an admin allows the support role beyond its usual permissions. -->
<script lang="ts">
  import { get, request } from "../api/client";
  import Card from "../ui/Card.svelte";
  import { confirmAction } from "../ui/confirm.svelte";
  import Load from "../ui/Load.svelte";
  import Switch from "../ui/Switch.svelte";

  const PATH = "/admin/api/support-access";
  const SWITCHES = [
    {
      name: "reveal",
      label: "Show one message or address",
      description:
        "Each view needs a reason, and is recorded in the audit log. One-time codes and security messages stay hidden.",
    },
    {
      name: "edit_profiles",
      label: "Add and correct profiles",
      description: "Whoever can change a person’s address can also receive that person’s login codes.",
    },
  ] as const;

  type Choice = (typeof SWITCHES)[number];
  type Access = Record<Choice["name"], boolean>;

  function change({ name, label, description }: Choice, isAllowed: boolean): void {
    confirmAction({
      label: isAllowed ? "Allow" : "Turn off",
      title: `${label}?`,
      description: isAllowed ? description : "Users with the support role lose this at once.",
      async run(confirmation) {
        const body = { ...(await get<Access>(PATH)), [name]: isAllowed };
        await request("POST", PATH, { ...confirmation, body });
        return `Support can ${isAllowed ? "now" : "no longer"} ${label.toLowerCase()}.`;
      },
    });
  }
</script>

<Card title="What support may also do" description="This applies to every user with the support role.">
  <Load from={() => get<Access>(PATH)}>
    {#snippet children(access)}
      {#each SWITCHES as choice (choice.name)}
        <div class="stack" style:--gap="4px">
          <div>
            <Switch
              label={choice.label}
              checked={access[choice.name]}
              onchange={(isOn: boolean) => change(choice, isOn)}
            />
          </div>
          <small>{choice.description}</small>
        </div>
      {/each}
    {/snippet}
  </Load>
</Card>
