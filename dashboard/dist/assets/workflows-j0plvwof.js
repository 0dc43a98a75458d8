import{At as e,B as t,Cn as n,Dn as r,Gn as i,Gt as a,H as o,J as s,Jn as c,K as l,Kn as u,Mt as d,Nn as f,On as p,Pn as m,Sn as h,Vn as g,Vt as _,Xt as v,Yt as y,br as ee,cn as b,dn as x,dr as S,en as C,fn as w,gn as T,gr as E,hr as D,ht as te,kn as ne,nn as O,or as k,pn as A,rn as j,sn as re,un as M,ur as N,vr as ie,wn as P,yn as ae,yr as F}from"../app.js";import{$i as oe,B as se,Ea as I,Ei as ce,H as le,Ki as ue,W as L,Zt as R,a as z,br as B,c as V,ci as H,di as U,er as de,i as et,lt as tt,ma as nt,o as rt,r as it,s as at,wa as ot,z as st}from"./Overview-SCpLJK0y.js";import{v as ct}from"./Dialogs-bl4dqBzT.js";import{t as lt}from"./Fieldset-BGk5d47S.js";import{r as W}from"./PromoteButton-DPZHBkw-.js";var ut=P(`<div class="pair svelte-zhcqtk"><input placeholder="Field" spellcheck="false" class="svelte-zhcqtk"/> <input class="svelte-zhcqtk"/> <!></div>`),dt=P(`<div class="pairs svelte-zhcqtk"></div> <div><!></div>`,1);function en(e,t){S(t,!0);let n=a(t,`rows`,15),o=a(t,`required`,19,()=>[]),d;async function p(){n([...n(),{name:``,value:``}]),await m(),d.lastElementChild?.querySelector(`input`)?.focus()}lt(e,{get legend(){return t.legend},get hint(){return t.hint},children:(e,t)=>{var a=dt(),m=u(a);w(m,21,n,A,(e,t,r)=>{let a=k(()=>f(t).name||`field ${r+1}`),u=k(()=>!f(t).value&&o().some(e=>`${f(t).name}.`.startsWith(`${e}.`)));var d=ut(),p=i(d);O(p),j(p,`aria-label`,`Field ${r+1}`);var m=c(p,2);O(m);var _=c(m,2);l(_,{variant:`ghost`,get icon(){return s},get"aria-label"(){return`Remove ${f(a)??``}`},onclick:()=>n(n().toSpliced(r,1))}),E(d),g(()=>{j(m,`aria-label`,`Value of ${f(a)??``}`),j(m,`aria-invalid`,f(u)||void 0),j(m,`placeholder`,f(u)?`Required`:f(t).example?`e.g. ${f(t).example}`:`Not set`)}),C(p,()=>f(t).name,e=>f(t).name=e),C(m,()=>f(t).value,e=>f(t).value=e),h(e,d)}),E(m),v(m,e=>d=e,()=>d);var _=c(m,2),y=i(_);l(y,{size:`sm`,get icon(){return H},onclick:p,children:(e,t)=>{D();var n=r(`Add field`);h(e,n)},$$slots:{default:!0}}),E(_),g(()=>j(m,`hidden`,!n().length)),h(e,a)},$$slots:{default:!0}}),N()}var G={trigger:{icon:it,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:B,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:V,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:rt,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:z,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:R,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:at,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:nt,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:et,label:`Stop`,purpose:`Ends the run if a condition holds.`}},tn=P(`<span><!></span>`);function K(e,t){S(t,!0);let n=k(()=>G[t.kind].icon);var r=tn(),a=i(r);M(a,()=>f(n),(e,t)=>{t(e,{size:`55%`})}),E(r),g(()=>re(r,1,`step-icon ${t.kind??``}`)),h(e,r),N()}var nn={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},rn={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},an={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},on={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},sn={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},q={class:`transactional`,keep_messages:!1},cn=Object.assign({"./appointment.json":nn,"./comment.json":rn,"./dunning.json":an,"./incident.json":on,"./renewal.json":sn}),ln=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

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
`});function J(e){let t=cn[`./${e}.json`];if(!t)throw Error(`examples/recipes has no workflow named ${e}`);return t}var un={Onboarding:{description:`Welcomes a new user, and reminds them unless they become active within three days.`,...q,category:`onboarding`,zone:`UTC`,steps:[{name:`welcome`,send:{channels:[`email`],template:`onboarding_welcome`}},{name:`activation`,wait_for:{event:`activated`,timeout:`3d`}},{name:`follow_up`,branch:[{if:`steps.activation.matched`,steps:[{name:`first_steps`,send:{channels:[`inbox`],template:`onboarding_first_steps`}}]},{steps:[{name:`morning`,delay:{local_time:`0 9 * * mon-fri`}},{name:`reminder`,send:{channels:[`email`],template:`onboarding_reminder`}}]}]}]},"Comments and mentions":J(`comment`),"Appointment reminder":J(`appointment`),"Failed payment":J(`dunning`),"Renewal reminder":J(`renewal`),"Incident escalation":J(`incident`),"Chat messages":{description:`Emails a conversation’s first message at once, and the next ones together.`,...q,category:`conversations`,steps:[{name:`first`,throttle:{window:`10m`,key:`{{ data.conversation }}`,on_limit:`continue`}},{name:`rest`,if:`steps.first.throttled`,batch:{window:`10m`,key:`{{ data.conversation }}`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]},"Weekly summary":{description:`Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.`,...q,category:`summaries`,zone:`UTC`,steps:[{name:`week`,batch:{window:`0 8 * * mon`,max_items:200,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}},dn={...function(){let e={};for(let[t,n]of Object.entries(ln)){let[,r=``,i=``]=t.split(`/`);(e[r]??={})[i]=n}return e}(),onboarding_welcome:{"meta.toml":`description = "Welcomes a new user."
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
`}},er={...q,steps:[]},tr={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nr=P(`<!> <!>`,1),rr=P(`<div class="stack"><!></div>`);function ir(e,t){S(t,!0),ot(e,{from:async function(){let e=await ce(t.name);if(!e)return;let n=await se(le(e.definition),`live`);return{problems:e.problems,example:st(e,n,te.user?.name??``)}},children:(e,n=F)=>{var a=rr(),s=i(a),l=e=>{var i=nr(),a=u(i),s=e=>{o(e,{tone:`warning`,children:(e,t)=>{D();var n=r(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);h(e,n)},$$slots:{default:!0}})},l=e=>{o(e,{tone:`neutral`,children:(e,t)=>{D();var n=r(`This call runs the published version, without the draft’s changes.`);h(e,n)},$$slots:{default:!0}})};T(a,e=>{n().problems?e(s):t.hasChanges&&e(l,1)});var d=c(a,2);tt(d,{get example(){return n().example}}),h(e,i)},d=e=>{o(e,{tone:`neutral`,children:(e,t)=>{D();var n=r(`Publish this workflow to get the call that triggers it.`);h(e,n)},$$slots:{default:!0}})};T(s,e=>{n()?e(l):e(d,-1)}),E(a),h(e,a)},$$slots:{default:!0}}),N()}async function Y(e){let t=(await U(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${_(t,`run has`,`runs have`)} not finished.`:`Every run has finished.`}async function X(e,t,n){let r=await de({filter:e,runs:!0,why:t.why},t,(e,t)=>n(`${_(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)),i=_(r.cancelled,`unsent message`),a=r.in_flight?` ${_(r.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${_(r.runs_cancelled,`run`)} and ${i}.${a}`}var ar=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Ends the runs and cancels their unsent messages. This cannot be undone. New triggers still start.`,danger:!0,impact:()=>Y(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0}],run(t,{since:n},r){return X({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,r)}}),or=P(`<button class="pill"><!></button>`),sr=P(`<p class="pill"><!></p>`),cr=P(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),Z=P(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),lr=P(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),ur=P(`<li><div class="line arrow"><!></div> <!> <!></li>`),dr=P(`<ol></ol> <div class="line last"><!></div>`,1),ei=P(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function ti(e,n){S(n,!0);let r=(e,a=F,o=F,s=F)=>{var l=dr(),d=u(l);w(d,23,a,e=>e.name,(e,a,s)=>{let l=k(()=>[...o(),`steps`,f(s)]);var d=ur(),p=i(d),m=i(p);x(m,()=>n.gap??F,()=>f(l),()=>`before ${f(a).name}`),E(p);var _=c(p,2);x(_,()=>n.node,()=>({step:f(a),path:f(l)}));var v=c(_,2),y=e=>{var o=lr(),s=c(u(o),2),d=i(s);w(d,17,()=>f(a).branch,A,(e,o,s)=>{var u=cr(),d=c(i(u),2),p=e=>{var r=or(),s=i(r);{let e=k(()=>L(f(o)));t(s,{get text(){return f(e)}})}E(r),ne(`click`,r,e=>n.onarm(e,f(a).name)),h(e,r)},m=e=>{var n=sr(),r=i(n);{let e=k(()=>L(f(o)));t(r,{get text(){return f(e)}})}E(n),h(e,n)};T(d,e=>{n.onarm?e(p):e(m,-1)});var _=c(d,2);{let e=k(()=>[...f(l),`branch`,s]);r(_,()=>f(o).steps??[],()=>f(e),()=>`to path ${s+1} of ${f(a).name}`)}E(u),g(()=>j(u,`aria-label`,`Path ${s+1} of ${f(a).name??``}`)),h(e,u)});var p=c(d,2),m=e=>{var t=Z();h(e,t)},_=k(()=>f(a).branch.at(-1)?.if!==void 0);T(p,e=>{f(_)&&e(m)}),E(s),h(e,o)};T(v,e=>{f(a).branch&&e(y)}),E(d),g(()=>j(d,`aria-label`,f(a).name)),h(e,d)}),E(d);var p=c(d,2),m=i(p);{let e=k(()=>[...o(),`steps`,a().length]);x(m,()=>n.gap??F,()=>f(e),s)}E(p),h(e,l)};function a(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var o=ei(),s=i(o),l=i(s);x(l,()=>n.trigger);var d=c(l,2);r(d,()=>n.definition.steps,()=>[],()=>`at the end`);var p=c(d,4);x(p,()=>n.children??F),E(s),E(o),b(o,()=>a),h(e,o),N()}p([`click`]);var ni=P(`<small><!></small>`),ri=P(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ii(e,n){let a=k(()=>ee(n.lines)),o=k(()=>ie(f(a)[0],``)),s=k(()=>f(a).slice(1));var l=ri(),d=u(l),p=e=>{K(e,{get kind(){return n.kind}})};T(d,e=>{n.kind&&e(p)});var m=c(d,2),_=i(m),v=i(_);x(v,()=>n.children),E(_);var y=c(_,2),b=i(y),S=e=>{var t=r();g(()=>ae(t,f(o))),h(e,t)},C=e=>{t(e,{get text(){return f(o)}})};T(b,e=>{n.kind===`trigger`?e(S):e(C,-1)}),E(y);var D=c(y,2);w(D,17,()=>f(s),A,(e,n)=>{var r=ni(),a=i(r);t(a,{get text(){return f(n)}}),E(r),h(e,r)}),E(m),h(e,l)}function ai(e,t){S(t,!0);let r=a(t,`value`,15),i=new I(()=>oe(500)),o=k(()=>(i.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var s=n(),c=u(s),l=e=>{{let t=k(()=>[{value:``,label:`Default`},...f(o)]),n=k(()=>i.error?.message);ct(e,{label:`Brand`,get options(){return f(t)},get error(){return f(n)},get value(){return r()},set value(e){r(e)}})}};T(c,e=>{(f(o).length||i.error)&&e(l)}),h(e,s),N()}function Q({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}var $=e=>[...new Set(d(e).errors?.flatMap(e=>Q(e)??[]))];function oi(t){let n=d(t),r=$(n);if(!r.length)return n;let i=n.errors?.filter(e=>!Q(e)),a=i?.length?` ${e(422,{errors:i}).message}`:``;return Error(`The data needs a value for ${r.join(`, `)}.${a}`,{cause:t})}function si(e,t){S(t,!1);let i=new I(async()=>(await ue()).unmeasured?.includes(`unsubscribed`));y();var a=n(),s=u(a),c=e=>{o(e,{tone:`warning`,children:(e,t)=>{D();var n=r(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);h(e,n)},$$slots:{default:!0}})};T(s,e=>{i.value&&e(c)}),h(e,a),N()}export{en as _,ii as a,ar as c,er as d,tr as f,G as g,K as h,ai as i,Y as l,dn as m,$ as n,ti as o,un as p,oi as r,X as s,si as t,ir as u};