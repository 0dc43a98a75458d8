<!-- Every rule that a waiting delivery waits for, with when it opens. `rules`: those that the store knows. -->
<script>
  import { app, link } from "../app.svelte.js";
  import { providers } from "../health.js";
  import { ms, number, span } from "../words.js";
  import Table from "./Table.svelte";
  import Time from "./Time.svelte";
  let { it, rules } = $props();
  const WORDS = {
    restore: () => ["The store was restored: it may have gone out before", "nodes"],
    schedule: () => ["Its time to be sent"],
    retry: () => ["The wait after an attempt"],
    budget: () => ["Its lane has retried as often as it may"],
    pace: () => ["A wait that the provider or its pace asks for", "providers"],
    unconfigured: () => ["Its class or provider is not configured"],
    gathering: () => ["Others of its kind, for a digest", "planned"],
    escalation: () => ["What becomes of the channel before it"],
    pause: (name) => [`A pause on ${name}`, "stop"],
    cap: (name) => [`The cap ${name} is full`],
    quiet_hours: (zone) => [`Quiet hours${zone ? ` in ${zone}` : ""}`],
  };
  const provider = $derived(providers(app.live).find((one) => one.name === it.provider));
  const rows = $derived(
    [
      ...rules.map(({ rule, name, opens }) => [WORDS[rule](name), opens ?? "when somebody lets it go"]),
      provider?.circuit &&
        !provider.circuit.service && [
          [`${it.provider} is stopped: ${provider.circuit.hint}`, "providers"],
          "when it is mended",
        ],
      provider?.oldest > 5000 && [
        [`Others are before it${provider.pace ? `, at ${number(provider.pace)} a second` : ""}`, "providers"],
        `the oldest has been due for ${span(provider.oldest)}`,
      ],
    ].filter(Boolean),
  );
</script>

<h3>Why it waits</h3>
<Table heads={["For", "Opens"]} {rows} empty="No rule holds it. It goes when it is next looked at.">
  {#snippet row([[text, screen], opens])}<td class="wide">
      {#if screen}<a href={link(screen)}>{text}</a>{:else}{text}{/if}
    </td><td>
      {#if typeof opens === "string"}{opens}{:else}in {span(opens - app.live.now)}<small>
          <Time at={opens} />
        </small>{/if}
    </td>{/snippet}
</Table>
<p class="faint">
  It expires at <Time at={it.expires_at} />{#if rules.some(({ opens }) => opens >= ms(it.expires_at))}, <b>
      before that is over: it will not be sent
    </b>{/if}.
</p>
