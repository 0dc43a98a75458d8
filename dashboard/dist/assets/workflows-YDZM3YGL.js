import{An as e,Cr as t,Fn as n,It as r,Nn as i,On as a,Pn as o,Qn as s,Rt as c,Sn as l,Tn as u,Tr as d,U as f,V as p,Zn as m,Zt as h,_n as g,_r as _,br as v,er as y,fr as b,gn as x,gr as S,kn as C,ln as w,mn as T,pn as E,qn as D,qt as O,tn as k,vn as A,wr as j,xr as M,yn as N,yt as P,zn as F}from"../app.js";import{$ as ee,Aa as te,Ca as ne,Ga as re,Hr as ie,Q as ae,St as oe,Vi as se,a as ce,c as le,eo as ue,gr as I,i as L,na as R,o as z,r as B,rt as V,s as H,to as U,tt as de,un as et}from"./Overview-DWpemnvG.js";import{_ as tt}from"./Dialogs-KpR0dSUk.js";import{r as W}from"./PromoteButton--6bA7MoI.js";var G={trigger:{icon:B,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:ie,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:le,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:z,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:ce,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:et,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:H,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:re,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:L,label:`Stop`,purpose:`Ends the run if a condition holds.`}},nt=e(`<span><!></span>`);function K(e,t){_(t,!0);let n=b(()=>G[t.kind].icon);var r=nt(),i=m(r);x(i,()=>F(n),(e,t)=>{t(e,{size:`55%`})}),M(r),D(()=>E(r,1,`tile step-icon ${t.kind??``}`)),a(e,r),S()}var rt={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},it={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},at={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},ot={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},st={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},q={class:`transactional`,keep_messages:!1},ct=Object.assign({"./appointment.json":rt,"./comment.json":it,"./dunning.json":at,"./incident.json":ot,"./renewal.json":st}),lt=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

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
`}},en={...q,steps:[]},tn={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nn=e(`<!> <!>`,1),rn=e(`<div class="stack"><!></div>`);function an(e,t){_(t,!0),ue(e,{from:async function(){let e=await R(t.name);if(!e)return;let n=await ee(de(e.definition),`live`);return{problems:e.problems,example:ae(e,n,P.user?.name??``)}},children:(e,n=j)=>{var r=rn(),o=m(r),c=e=>{var r=nn(),o=s(r),c=e=>{f(e,{tone:`warning`,children:(e,t)=>{v();var n=i(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);a(e,n)},$$slots:{default:!0}})},u=e=>{f(e,{tone:`neutral`,children:(e,t)=>{v();var n=i(`This call runs the published version, without the draft’s changes.`);a(e,n)},$$slots:{default:!0}})};l(o,e=>{n().problems?e(c):t.hasChanges&&e(u,1)});var d=y(o,2);oe(d,{get example(){return n().example}}),a(e,r)},u=e=>{f(e,{tone:`neutral`,children:(e,t)=>{v();var n=i(`Publish this workflow to get the call that triggers it.`);a(e,n)},$$slots:{default:!0}})};l(o,e=>{n()?e(c):e(u,-1)}),M(r),a(e,r)},$$slots:{default:!0}}),S()}async function Y(e){let t=(await se(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${O(t,`run has`,`runs have`)} not finished.`:`Every run has finished.`}async function X(e,t,n){let r=await I({filter:e,runs:!0,why:t.why},t,(e,t)=>n(`${O(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)),i=O(r.cancelled,`unsent message`),a=r.in_flight?` ${O(r.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${O(r.runs_cancelled,`run`)} and ${i}.${a}`}var on=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Ends the runs and cancels their unsent messages. This cannot be undone. New triggers still start.`,danger:!0,impact:()=>Y(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0}],run(t,{since:n},r){return X({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,r)}}),sn=e(`<button class="pill"><!></button>`),cn=e(`<p class="pill"><!></p>`),ln=e(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),un=e(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),dn=e(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),er=e(`<li><div class="line arrow"><!></div> <!> <!></li>`),tr=e(`<ol></ol> <div class="line last"><!></div>`,1),Z=e(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function nr(e,t){_(t,!0);let r=(e,i=j,o=j,c=j)=>{var u=tr(),d=s(u);A(d,23,i,e=>e.name,(e,i,c)=>{let u=b(()=>[...o(),`steps`,F(c)]);var d=er(),f=m(d),h=m(f);g(h,()=>t.gap??j,()=>F(u),()=>`before ${F(i).name}`),M(f);var _=y(f,2);g(_,()=>t.node,()=>({step:F(i),path:F(u)}));var v=y(_,2),x=e=>{var o=dn(),c=y(s(o),2),d=m(c);A(d,17,()=>F(i).branch,N,(e,o,s)=>{var c=ln(),d=y(m(c),2),f=e=>{var r=sn(),s=m(r);{let e=b(()=>V(F(o)));p(s,{get text(){return F(e)}})}M(r),n(`click`,r,e=>t.onarm(e,F(i).name)),a(e,r)},h=e=>{var t=cn(),n=m(t);{let e=b(()=>V(F(o)));p(n,{get text(){return F(e)}})}M(t),a(e,t)};l(d,e=>{t.onarm?e(f):e(h,-1)});var g=y(d,2);{let e=b(()=>[...F(u),`branch`,s]);r(g,()=>F(o).steps??[],()=>F(e),()=>`to path ${s+1} of ${F(i).name}`)}M(c),D(()=>w(c,`aria-label`,`Path ${s+1} of ${F(i).name??``}`)),a(e,c)});var f=y(d,2),h=e=>{var t=un();a(e,t)},g=b(()=>F(i).branch.at(-1)?.if!==void 0);l(f,e=>{F(g)&&e(h)}),M(c),a(e,o)};l(v,e=>{F(i).branch&&e(x)}),M(d),D(()=>w(d,`aria-label`,F(i).name)),a(e,d)}),M(d);var f=y(d,2),h=m(f);{let e=b(()=>[...o(),`steps`,i().length]);g(h,()=>t.gap??j,()=>F(e),c)}M(f),a(e,u)};function i(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var o=Z(),c=m(o),u=m(c);g(u,()=>t.trigger);var d=y(u,2);r(d,()=>t.definition.steps,()=>[],()=>`at the end`);var f=y(d,4);g(f,()=>t.children??j),M(c),M(o),T(o,()=>i),a(e,o),S()}o([`click`]);var rr=e(`<small><!></small>`),ir=e(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ar(e,n){let r=b(()=>d(n.lines)),o=b(()=>t(F(r)[0],``)),c=b(()=>F(r).slice(1));var f=ir(),h=s(f),_=e=>{K(e,{get kind(){return n.kind}})};l(h,e=>{n.kind&&e(_)});var v=y(h,2),x=m(v),S=m(x);g(S,()=>n.children),M(x);var C=y(x,2),w=m(C),T=e=>{var t=i();D(()=>u(t,F(o))),a(e,t)},E=e=>{p(e,{get text(){return F(o)}})};l(w,e=>{n.kind===`trigger`?e(T):e(E,-1)}),M(C);var O=y(C,2);A(O,17,()=>F(c),N,(e,t)=>{var n=rr(),r=m(n);p(r,{get text(){return F(t)}}),M(n),a(e,n)}),M(v),a(e,f)}function or(e,t){_(t,!0);let n=h(t,`value`,15),r=new U(()=>te(500)),i=b(()=>(r.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var o=C(),c=s(o),u=e=>{{let t=b(()=>[{value:``,label:`Default`},...F(i)]),a=b(()=>r.error?.message);tt(e,{label:`Brand`,get options(){return F(t)},get error(){return F(a)},get value(){return n()},set value(e){n(e)}})}};l(c,e=>{(F(i).length||r.error)&&e(u)}),a(e,o),S()}function Q({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}var $=e=>[...new Set(c(e).errors?.flatMap(e=>Q(e)??[]))];function sr(e){let t=c(e),n=$(t);if(!n.length)return t;let i=t.errors?.filter(e=>!Q(e)),a=i?.length?` ${r(422,{errors:i}).message}`:``;return Error(`The data needs a value for ${n.join(`, `)}.${a}`,{cause:e})}function cr(e,t){_(t,!1);let n=new U(async()=>(await ne()).unmeasured?.includes(`unsubscribed`));k();var r=C(),o=s(r),c=e=>{f(e,{tone:`warning`,children:(e,t)=>{v();var n=i(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);a(e,n)},$$slots:{default:!0}})};l(o,e=>{n.value&&e(c)}),a(e,r),S()}export{ar as a,on as c,en as d,tn as f,G as g,K as h,or as i,Y as l,dt as m,$ as n,nr as o,ut as p,sr as r,X as s,cr as t,an as u};