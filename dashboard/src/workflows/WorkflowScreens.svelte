<!-- Routes `workflows[/name]`, `topic-notifications`, `trigger/id`, `run/id` and `failed-runs`. -->
<script lang="ts">
  import { TOPIC_WORKFLOW } from "../api/workflows";
  import { router } from "../shell/router.svelte";
  import FailedRuns from "./FailedRuns.svelte";
  import RunScreen from "./RunScreen.svelte";
  import TriggerScreen from "./TriggerScreen.svelte";
  import WorkflowList from "./WorkflowList.svelte";
  import WorkflowScreen from "./WorkflowScreen.svelte";
  import "./workflows.css";

  const screen = router.route.name;
  const [name] = router.params;
</script>

<div class="stack workflows">
  {#if screen === "failed-runs"}<FailedRuns />
  {:else if screen === "topic-notifications"}<WorkflowScreen name={TOPIC_WORKFLOW} />
  {:else if !name}<WorkflowList />
  {:else if screen === "trigger"}<TriggerScreen id={name} />
  {:else if screen === "run"}<RunScreen id={name} />
  {:else}<WorkflowScreen {name} />{/if}
</div>
