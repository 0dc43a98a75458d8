<!-- The first step: the message and its pace. The server cannot change these later, so editing replaces the draft. -->
<script lang="ts">
  import ArrowRight from "@lucide/svelte/icons/arrow-right";
  import { listBrands } from "../api/brands";
  import { createBroadcast, readBroadcast, controlBroadcast } from "../api/broadcasts";
  import { listCategories, listClasses } from "../api/categories";
  import { newIdempotencyKey, toApiError } from "../api/client";
  import { listTemplates } from "../api/templates";
  import { link, navigate, router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Field from "../ui/Field.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import SelectField from "../ui/SelectField.svelte";
  import { toast } from "../ui/toast.svelte";
  import AdvancedFields from "./AdvancedFields.svelte";
  import { draftFor, forgetDraft } from "./draft.svelte";
  import { hasVariable, parseData, toRequest } from "./form";
  import { isDraft, preparing } from "./labels";
  import MessageFields from "./MessageFields.svelte";
  import Steps from "./Steps.svelte";

  const MAX_OPTIONS = 500;
  const TIMINGS = [
    { value: "now", label: "As soon as it is started" },
    { value: "later", label: "At a set time" },
    { value: "local", label: "At each recipient's local time" },
  ] as const;

  const { owner, key: screen } = router;
  let draft = $state.raw(draftFor(router.params[0]));
  $effect(() => draft.save());
  let isBusy = $state(false);
  let problem = $state("");
  /** Submitting the same request again after a failure reuses its idempotency key. */
  let attempt = { json: "", key: "" };

  async function loadChoices() {
    const [{ classes }, categories, templates, brands] = await Promise.all([
      listClasses(),
      listCategories(),
      listTemplates(MAX_OPTIONS),
      listBrands(MAX_OPTIONS),
    ]);
    return {
      classes: classes.filter((name) => name !== "code"),
      categories,
      templates,
      brands: [{ value: "", label: "Default" }, ...brands.map(({ id, name }) => ({ value: id, label: name }))],
    };
  }

  async function discard(id: string, why: string) {
    try {
      if (isDraft(await readBroadcast(id))) await controlBroadcast(id, "abort", { why, owner });
    } catch (error) {
      return `The earlier draft could not be discarded: ${toApiError(error).message}`;
    }
    return "";
  }

  async function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (draft.form.plain && hasVariable(draft.form.plain)) {
      problem = "Remove the variables, or use a template.";
      return;
    }
    if (!draft.form.plain && parseData(draft.form.data) === null) {
      problem = "The data for all rows is not a valid JSON object.";
      return;
    }
    [isBusy, problem] = [true, ""];
    try {
      const request = toRequest(draft.form);
      const json = JSON.stringify(request);
      let [{ id }, warning] = [draft, ""];
      if (!id || json !== draft.createdWith) {
        if (attempt.json !== json) attempt = { json, key: newIdempotencyKey() };
        const why = preparing(request.name);
        const created = await createBroadcast(request, { why, owner, key: attempt.key });
        if (id) warning = await discard(id, why);
        forgetDraft(id);
        [id, draft.id, draft.createdWith] = [created.id, created.id, json];
        draft.save();
      }
      if (router.key === screen) navigate(link("broadcast", id), { replace: true });
      toast(warning, "danger");
    } catch (error) {
      problem = toApiError(error).message;
    }
    isBusy = false;
  }
</script>

<PageHeader title="New broadcast" back={{ label: "Broadcasts", href: link("broadcasts") }} />
<Steps current="Message" />
<Load from={loadChoices}>
  {#snippet children({ classes, categories, templates, brands })}
    {const category = $derived(categories.find(({ name }) => name === draft.form.category))}
    <form class="stack" {onsubmit}>
      <div class="split">
        <Card title="Message">
          <Field
            label="Name"
            hint="Only your team sees it."
            placeholder="Spring sale"
            required
            maxlength={255}
            bind:value={draft.form.name}
          />
          <MessageFields bind:draft {templates} className={category?.class ?? draft.form.class} />
        </Card>
        <Card title="Delivery">
          {#if categories.length || draft.form.category}
            <SelectField
              label="Category"
              options={[{ value: "", label: "None" }, ...categories.map(({ name }) => name)]}
              bind:value={draft.form.category}
            />
          {/if}
          {#if brands.length > 1}
            <SelectField label="Brand" options={brands} bind:value={draft.form.brand} />
          {/if}
          <SelectField label="Send" options={TIMINGS} bind:value={draft.form.timing} />
          {#if draft.form.timing !== "now"}
            <Field
              label="Date and time"
              hint={draft.form.timing === "local"
                ? "Your time zone applies to recipients who have none."
                : "In your time zone."}
              type="datetime-local"
              required
              bind:value={draft.form.sendAt}
            />
          {/if}
        </Card>
      </div>
      <AdvancedFields bind:form={draft.form} {classes} fixedClass={category?.class} />
      {#if problem}<ErrorState message={problem} />{/if}
      <div class="row spread">
        <small>
          Nothing is sent until you {draft.form.timing === "now" ? "start" : "schedule"} it in the last step.
        </small>
        <Button type="submit" variant="primary" busy={isBusy}>Continue <ArrowRight size={15} /></Button>
      </div>
    </form>
  {/snippet}
</Load>
