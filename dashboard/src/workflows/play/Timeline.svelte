<!-- Who gets which message when, why, and the selected message as they would see it. -->
<script lang="ts">
  import type { Played, PlayedMessage } from "../../api/workflows";
  import { bannerOf, tabsOf } from "../../editor/preview/messages";
  import { Previewer } from "../../editor/preview/previewer.svelte";
  import PreviewPane from "../../editor/preview/PreviewPane.svelte";
  import { router } from "../../shell/router.svelte";
  import Avatar from "../../ui/Avatar.svelte";
  import ChannelIcon from "../../ui/ChannelIcon.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import { capitalize, plural, toMillis } from "../../ui/format";
  import { describeSeconds } from "../definition/timing";
  import Sentence from "../../ui/Sentence.svelte";
  import State from "../State.svelte";
  import StepSentence from "../StepSentence.svelte";
  import type { Person } from "./scenario";

  let { played, people, fallbackZone }: { played: Played; people: Person[]; fallbackZone: string } = $props();

  const previewer = new Previewer(router.owner);
  let selectedIndex = $state(0);
  const selected = $derived(played.messages[selectedIndex] ?? played.messages[0]);

  $effect(() => {
    previewer.preview = { version: "", locale: "", locales: [], lint: [], messages: selected?.previews ?? [] };
  });

  function titleOf({ previews, template }: PlayedMessage): string {
    const message = previews.find(({ message }) => message)?.message;
    if (message?.kind === "email") return message.subject;
    if (message?.kind === "whatsapp") return JSON.parse(message.payload).text ?? template;
    return (message && "text" in message ? message.text : bannerOf(previews).title) ?? template;
  }

  function delayOf({ at }: PlayedMessage): string {
    const elapsed = describeSeconds((toMillis(at) - toMillis(played.start)) / 1000);
    return elapsed ? `After ${elapsed.split(" ").slice(0, 4).join(" ")}` : "At once";
  }

  const localTime = ({ at }: PlayedMessage, timeZone: string) =>
    new Date(at).toLocaleString("en", {
      timeZone,
      weekday: "short",
      month: "short",
      day: "numeric",
      hour: "2-digit",
      minute: "2-digit",
      hourCycle: "h23",
    });
</script>

<div class="lanes">
  {#each people as person (person.id)}
    {const name = $derived(person.name || person.id)}
    {const zone = $derived(person.zone || fallbackZone)}
    {const messages = $derived(played.messages.filter(({ recipient }) => recipient === person.id))}
    <section class="box" aria-label="Messages to {name}">
      <div class="row">
        <Avatar {name} />
        <h2>{name}</h2>
        <small>{plural(messages.length, "message")} · {zone}</small>
      </div>
      <ol>
        {#each messages as message, index (index)}
          <li>
            <button
              aria-pressed={message === selected}
              onclick={() => (selectedIndex = played.messages.indexOf(message))}
            >
              <ChannelIcon channel={message.previews[0]?.channel ?? "all"} tile />
              <span>
                <small>{delayOf(message)} · {localTime(message, zone)}</small>
                <b>{titleOf(message)}</b>
                <small>
                  {[
                    message.step,
                    ...tabsOf(message.previews.map(({ channel }) => channel)),
                    message.count && plural(message.count, "item"),
                  ]
                    .filter(Boolean)
                    .join(" · ")}
                </small>
              </span>
            </button>
          </li>
        {/each}
      </ol>
      <Disclosure label="Step by step" open={!messages.length}>
        {#each played.runs.filter(({ recipient }) => recipient === person.id) as run, index (index)}
          <div class="stack" style:--gap="4px">
            {#each run.steps as step (step.name)}<small> <StepSentence {step} /></small>{/each}
            <div><State of={run.state} /></div>
          </div>
        {/each}
      </Disclosure>
    </section>
  {/each}
</div>
{#each played.notes as note, index (index)}<small><Sentence text={capitalize(note)} /></small>{/each}
{#if selected?.previews.length}<PreviewPane {previewer} />{/if}
<small>Missing addresses, opt-outs, quiet hours and caps are not simulated.</small>
