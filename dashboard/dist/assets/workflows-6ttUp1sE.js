import{An as e,B as t,En as n,Fn as r,H as i,Jn as a,Mt as o,Pt as s,Sr as c,Tn as l,Un as u,Ut as d,Xn as f,Zt as p,_r as m,_t as h,an as g,br as _,cr as v,fn as y,fr as b,hn as x,jn as S,kn as C,ln as w,mn as T,pn as E,pr as D,qn as O,qt as ee,un as te,vn as k,vr as A,wn as j,xn as M,xr as N}from"../app.js";import{Fa as ne,Ga as re,Mi as ie,Vr as ae,a as oe,at as P,ba as se,c as ce,dn as le,et as ue,hr as F,i as I,o as L,pa as R,qa as z,qi as B,r as V,rt as H,s as U,tt as de,wt as et}from"./Overview-SnzfykGs.js";import{_ as tt}from"./Dialogs-CQzR1IbG.js";import{r as W}from"./PromoteButton-D-E_KQuT.js";var G={trigger:{icon:V,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:ae,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:ce,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:L,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:oe,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:le,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:U,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:ne,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:I,label:`Stop`,purpose:`Ends the run if a condition holds.`}},nt=n(`<span><!></span>`);function K(e,t){D(t,!0);let n=v(()=>G[t.kind].icon);var i=nt(),a=O(i);y(a,()=>r(n),(e,t)=>{t(e,{size:`55%`})}),A(i),u(()=>w(i,1,`step-icon ${t.kind??``}`)),j(e,i),b()}var rt={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},it={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},at={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},ot={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},st={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},q={class:`transactional`,keep_messages:!1},ct=Object.assign({"./appointment.json":rt,"./comment.json":it,"./dunning.json":at,"./incident.json":ot,"./renewal.json":st}),lt=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

{{ title }} starts on {{ starts_at|datetime }}.
`,"./appointment_reminder/meta.toml":`description = "Reminds of an appointment."
channels = ["email"]
locale = "en"
`,"./appointment_reminder/sample.json":`{
  "title": "Haircut",
  "starts_at": "2026-12-01T14:00:00Z"
}
`,"./appointment_reminder/subject.txt":`Reminder: {{ title }} on {{ starts_at|date }}
`,"./appointment_status/body.md":`Hello {{ belfry.recipient.name|default("there") }},

{% if status == "cancelled" %}
{{ title }} on {{ starts_at|datetime }} is cancelled.
{% else %}
{{ title }} is booked for {{ starts_at|datetime }}. This replaces any earlier time for this appointment.
{% endif %}
`,"./appointment_status/meta.toml":`description = "Confirms that an appointment is booked or cancelled."
channels = ["email"]
locale = "en"
`,"./appointment_status/sample.json":`{
  "title": "Haircut",
  "starts_at": "2026-12-01T14:00:00Z",
  "status": "booked"
}
`,"./appointment_status/subject.txt":`{{ "Cancelled" if status == "cancelled" else "Booked" }}: {{ title }} on {{ starts_at|date }}
`,"./comment_or_mention/body.md":`{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}:

> {{ text }}

[Reply]({{ url }} "button")
`,"./comment_or_mention/meta.toml":`description = "Quotes a comment, and says whether it mentions the recipient."
channels = ["email", "inbox"]
locale = "en"
`,"./comment_or_mention/push.json":`{
  "title": "{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}",
  "body": "{{ text|truncate(200) }}",
  "link": "{{ url|link }}"
}
`,"./comment_or_mention/sample.json":`{
  "author": "Bob",
  "title": "Budget",
  "text": "@Ann, is travel included?",
  "url": "https://app.example/docs/7",
  "mentions": [
    "ann"
  ]
}
`,"./comment_or_mention/subject.txt":`{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}
`,"./incident_page/meta.toml":`description = "Asks someone to acknowledge an incident."
channels = ["push", "sms"]
locale = "en"
class = "security"
`,"./incident_page/push.json":`{
  "title": "{{ title|truncate(200) }}",
  "body": "Please acknowledge incident {{ incident }}.",
  "link": "{{ url|link }}",
  "sound": "default",
  "apns": { "aps": { "interruption-level": "time-sensitive" } }
}
`,"./incident_page/sample.json":`{
  "incident": "3",
  "title": "Checkout is down",
  "url": "https://app.example/incidents/3"
}
`,"./incident_page/sms.txt":`Incident {{ incident }}: {{ title|truncate(60, end="...") }}. Acknowledge: {{ url|link }}
`,"./incident_status/body.md":`Incident {{ incident }} is {{ status }}: {{ title }}

[View the incident]({{ url }} "button")
`,"./incident_status/meta.toml":`description = "Says that an incident is open, acknowledged or resolved."
channels = ["email", "inbox"]
locale = "en"
class = "security"
`,"./incident_status/push.json":`{
  "title": "{{ status|capitalize }}: {{ title }}",
  "body": "Incident {{ incident }}",
  "link": "{{ url|link }}"
}
`,"./incident_status/sample.json":`{
  "incident": "3",
  "title": "Checkout is down",
  "url": "https://app.example/incidents/3",
  "status": "open",
  "primary": "ann"
}
`,"./incident_status/subject.txt":`{{ status|capitalize }}: {{ title }}
`,"./invoice_receipt/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Thank you. We have received {{ cents|currency(currency, minor_units=true) }} for invoice {{ invoice }}.

[View the invoice]({{ url }} "button")
`,"./invoice_receipt/meta.toml":`description = "Confirms the payment of an invoice."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./invoice_receipt/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7"
}
`,"./invoice_receipt/subject.txt":`Receipt for invoice {{ invoice }}
`,"./order_confirmation/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Thank you for order {{ order }}.

[View the order]({{ url }} "button")
`,"./order_confirmation/meta.toml":`description = "Confirms an order."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./order_confirmation/sample.json":`{
  "order": "42",
  "url": "https://app.example/orders/42"
}
`,"./order_confirmation/subject.txt":`We have received order {{ order }}
`,"./order_status/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Order {{ order }} {{ {"placed": "was placed again", "shipped": "has shipped", "delivered": "was delivered", "cancelled": "was cancelled"}[status] }}.

[View the order]({{ url }} "button")
`,"./order_status/meta.toml":`description = "Says that an order has shipped, was delivered or was cancelled."
channels = ["email"]
locale = "en"
`,"./order_status/sample.json":`{
  "order": "42",
  "status": "shipped",
  "url": "https://app.example/orders/42"
}
`,"./order_status/subject.txt":`Order {{ order }} {{ {"placed": "was placed again", "shipped": "has shipped", "delivered": "was delivered", "cancelled": "was cancelled"}[status] }}
`,"./payment_failed/body.md":`Hello {{ belfry.recipient.name|default("there") }},

We could not collect {{ cents|currency(currency, minor_units=true) }} for invoice {{ invoice }}, due on {{ pay_by|date("long") }}.

[Pay the invoice]({{ url }} "button")
`,"./payment_failed/meta.toml":`description = "Says that the payment of an invoice has failed."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./payment_failed/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7",
  "pay_by": "2026-12-15"
}
`,"./payment_failed/subject.txt":`The payment of invoice {{ invoice }} failed
`,"./payment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Invoice {{ invoice }} for {{ cents|currency(currency, minor_units=true) }} is unpaid. Please pay by {{ pay_by|date("long") }}.

[Pay the invoice]({{ url }} "button")
`,"./payment_reminder/meta.toml":`description = "Reminds of an unpaid invoice."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./payment_reminder/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7",
  "pay_by": "2026-12-15"
}
`,"./payment_reminder/subject.txt":`Please pay invoice {{ invoice }} by {{ pay_by|date }}
`,"./renewal_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Your {{ plan }} plan renews on {{ renews_on|date("long") }}. You can change or cancel it before that day.
`,"./renewal_reminder/meta.toml":`description = "Announces the renewal of a subscription."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./renewal_reminder/sample.json":`{
  "status": "active",
  "plan": "Team",
  "renews_on": "2026-12-15"
}
`,"./renewal_reminder/subject.txt":`Your {{ plan }} plan renews on {{ renews_on|date }}
`});function J(e){let t=ct[`./${e}.json`];if(!t)throw Error(`examples/recipes has no workflow named ${e}`);return t}var ut={Onboarding:{description:`Welcomes a new user, and reminds them unless they become active within three days.`,...q,category:`onboarding`,zone:`UTC`,steps:[{name:`welcome`,send:{channels:[`email`],template:`onboarding_welcome`}},{name:`activation`,wait_for:{event:`activated`,timeout:`3d`}},{name:`follow_up`,branch:[{if:`steps.activation.matched`,steps:[{name:`first_steps`,send:{channels:[`inbox`],template:`onboarding_first_steps`}}]},{steps:[{name:`morning`,delay:{local_time:`0 9 * * mon-fri`}},{name:`reminder`,send:{channels:[`email`],template:`onboarding_reminder`}}]}]}]},"Comments and mentions":J(`comment`),"Appointment reminder":J(`appointment`),"Failed payment":J(`dunning`),"Renewal reminder":J(`renewal`),"Incident escalation":J(`incident`),"Chat messages":{description:`Emails a conversation’s first message at once, and the next ones together.`,...q,category:`conversations`,steps:[{name:`first`,throttle:{window:`10m`,key:`{{ data.conversation }}`,on_limit:`continue`}},{name:`rest`,if:`steps.first.throttled`,batch:{window:`10m`,key:`{{ data.conversation }}`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]},"Weekly summary":{description:`Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.`,...q,category:`summaries`,zone:`UTC`,steps:[{name:`week`,batch:{window:`0 8 * * mon`,max_items:200,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}},dt={...function(){let e={};for(let[t,n]of Object.entries(lt)){let[,r=``,i=``]=t.split(`/`);(e[r]??={})[i]=n}return e}(),onboarding_welcome:{"meta.toml":`description = "Welcomes a new user."
channels = ["email"]
locale = "en"
`,"subject.txt":`Your account is ready
`,"body.md":`# Welcome

${W},

Thank you for signing up. Your account is ready.
`,"sample.json":`{}
`},onboarding_first_steps:{"meta.toml":`description = "Suggests what an active user can do next."
channels = ["inbox"]
locale = "en"
`,"push.json":`{
  "title": "You are up and running",
  "body": "Next, complete your profile."
}
`,"sample.json":`{}
`},onboarding_reminder:{"meta.toml":`description = "Reminds a new user to get started."
channels = ["email"]
locale = "en"
`,"subject.txt":`Ready to get started?
`,"body.md":`${W},

You created an account a few days ago. Sign in to finish setting it up.
`,"sample.json":`{}
`}},en={...q,steps:[]},tn={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nn=n(`<!> <!>`,1),rn=n(`<div class="stack"><!></div>`);function an(e,t){D(t,!0),re(e,{from:async function(){let e=await B(t.name);if(!e)return;let n=await de(H(e.definition),`live`);return{problems:e.problems,example:ue(e,n,h.user?.name??``)}},children:(e,n=N)=>{var r=rn(),o=O(r),s=e=>{var r=nn(),o=a(r),s=e=>{i(e,{tone:`warning`,children:(e,t)=>{m();var n=C(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);j(e,n)},$$slots:{default:!0}})},c=e=>{i(e,{tone:`neutral`,children:(e,t)=>{m();var n=C(`This call runs the published version, without the draft’s changes.`);j(e,n)},$$slots:{default:!0}})};k(o,e=>{n().problems?e(s):t.hasChanges&&e(c,1)});var l=f(o,2);et(l,{get example(){return n().example}}),j(e,r)},c=e=>{i(e,{tone:`neutral`,children:(e,t)=>{m();var n=C(`Publish this workflow to get the call that triggers it.`);j(e,n)},$$slots:{default:!0}})};k(o,e=>{n()?e(s):e(c,-1)}),A(r),j(e,r)},$$slots:{default:!0}}),b()}async function Y(e){let t=(await ie(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${d(t,`run has`,`runs have`)} not finished.`:`Every run has finished.`}async function X(e,t,n){let r=await F({filter:e,runs:!0,why:t.why},t,(e,t)=>n(`${d(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)),i=d(r.cancelled,`unsent message`),a=r.in_flight?` ${d(r.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${d(r.runs_cancelled,`run`)} and ${i}.${a}`}var on=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Ends the runs and cancels their unsent messages. This cannot be undone. New triggers still start.`,danger:!0,impact:()=>Y(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0}],run(t,{since:n},r){return X({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,r)}}),sn=n(`<button class="pill"><!></button>`),cn=n(`<p class="pill"><!></p>`),ln=n(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),un=n(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),dn=n(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),er=n(`<li><div class="line arrow"><!></div> <!> <!></li>`),tr=n(`<ol></ol> <div class="line last"><!></div>`,1),Z=n(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function nr(e,n){D(n,!0);let i=(e,o=N,s=N,c=N)=>{var l=tr(),d=a(l);T(d,23,o,e=>e.name,(e,o,c)=>{let l=v(()=>[...s(),`steps`,r(c)]);var d=er(),p=O(d),m=O(p);E(m,()=>n.gap??N,()=>r(l),()=>`before ${r(o).name}`),A(p);var h=f(p,2);E(h,()=>n.node,()=>({step:r(o),path:r(l)}));var _=f(h,2),y=e=>{var s=dn(),c=f(a(s),2),d=O(c);T(d,17,()=>r(o).branch,x,(e,a,s)=>{var c=ln(),d=f(O(c),2),p=e=>{var i=sn(),s=O(i);{let e=v(()=>P(r(a)));t(s,{get text(){return r(e)}})}A(i),S(`click`,i,e=>n.onarm(e,r(o).name)),j(e,i)},m=e=>{var n=cn(),i=O(n);{let e=v(()=>P(r(a)));t(i,{get text(){return r(e)}})}A(n),j(e,n)};k(d,e=>{n.onarm?e(p):e(m,-1)});var h=f(d,2);{let e=v(()=>[...r(l),`branch`,s]);i(h,()=>r(a).steps??[],()=>r(e),()=>`to path ${s+1} of ${r(o).name}`)}A(c),u(()=>g(c,`aria-label`,`Path ${s+1} of ${r(o).name??``}`)),j(e,c)});var p=f(d,2),m=e=>{var t=un();j(e,t)},h=v(()=>r(o).branch.at(-1)?.if!==void 0);k(p,e=>{r(h)&&e(m)}),A(c),j(e,s)};k(_,e=>{r(o).branch&&e(y)}),A(d),u(()=>g(d,`aria-label`,r(o).name)),j(e,d)}),A(d);var p=f(d,2),m=O(p);{let e=v(()=>[...s(),`steps`,o().length]);E(m,()=>n.gap??N,()=>r(e),c)}A(p),j(e,l)};function o(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var s=Z(),c=O(s),l=O(c);E(l,()=>n.trigger);var d=f(l,2);i(d,()=>n.definition.steps,()=>[],()=>`at the end`);var p=f(d,4);E(p,()=>n.children??N),A(c),A(s),te(s,()=>o),j(e,s),b()}e([`click`]);var rr=n(`<small><!></small>`),ir=n(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ar(e,n){let i=v(()=>c(n.lines)),o=v(()=>_(r(i)[0],``)),s=v(()=>r(i).slice(1));var l=ir(),d=a(l),p=e=>{K(e,{get kind(){return n.kind}})};k(d,e=>{n.kind&&e(p)});var m=f(d,2),h=O(m),g=O(h);E(g,()=>n.children),A(h);var y=f(h,2),b=O(y),S=e=>{var t=C();u(()=>M(t,r(o))),j(e,t)},w=e=>{t(e,{get text(){return r(o)}})};k(b,e=>{n.kind===`trigger`?e(S):e(w,-1)}),A(y);var D=f(y,2);T(D,17,()=>r(s),x,(e,n)=>{var i=rr(),a=O(i);t(a,{get text(){return r(n)}}),A(i),j(e,i)}),A(m),j(e,l)}function or(e,t){D(t,!0);let n=ee(t,`value`,15),i=new z(()=>se(500)),o=v(()=>(i.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var s=l(),c=a(s),u=e=>{{let t=v(()=>[{value:``,label:`Default`},...r(o)]),a=v(()=>i.error?.message);tt(e,{label:`Brand`,get options(){return r(t)},get error(){return r(a)},get value(){return n()},set value(e){n(e)}})}};k(c,e=>{(r(o).length||i.error)&&e(u)}),j(e,s),b()}function Q({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}var $=e=>[...new Set(s(e).errors?.flatMap(e=>Q(e)??[]))];function sr(e){let t=s(e),n=$(t);if(!n.length)return t;let r=t.errors?.filter(e=>!Q(e)),i=r?.length?` ${o(422,{errors:r}).message}`:``;return Error(`The data needs a value for ${n.join(`, `)}.${i}`,{cause:e})}function cr(e,t){D(t,!1);let n=new z(async()=>(await R()).unmeasured?.includes(`unsubscribed`));p();var r=l(),o=a(r),s=e=>{i(e,{tone:`warning`,children:(e,t)=>{m();var n=C(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);j(e,n)},$$slots:{default:!0}})};k(o,e=>{n.value&&e(s)}),j(e,r),b()}export{ar as a,on as c,en as d,tn as f,G as g,K as h,or as i,Y as l,dt as m,$ as n,nr as o,ut as p,sr as r,X as s,cr as t,an as u};