//! The `redrive`, `send-again` and `resolve` commands: operator actions on one delivery. Each fetches the delivery
//! first, explains what it will do, and sends an idempotency key so that repeating the command has no further effect.

use belfry_api::notifications::view::{DeliveryView, NotificationView};
use belfry_domain::ChannelKind;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::send::generate_idempotency_key;
use super::terminal::{Format, OutputStyle, print, print_json};

#[derive(Args)]
pub struct DeliveryActionArgs {
    /// Delivery id (dlv_…)
    id: String,
    /// Idempotency-Key; pass the key of an earlier call to retry that call
    #[arg(long)]
    key: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct RedriveArgs {
    #[command(flatten)]
    act: DeliveryActionArgs,
    /// The send number that you last saw; defaults to the current one. Pass it with --key to retry an earlier call
    #[arg(long = "expected-send", value_name = "NUMBER")]
    after_send: Option<u32>,
}

#[derive(Args)]
pub struct SendAgainArgs {
    #[command(flatten)]
    act: DeliveryActionArgs,
    /// The send number that you last saw; defaults to the current one. Pass it with --key to retry an earlier call
    #[arg(long = "expected-send", value_name = "NUMBER")]
    after_send: Option<u32>,
    /// Confirm sending, although the recipient may get a second copy
    #[arg(long)]
    yes: bool,
}

#[derive(Args)]
pub struct ResolveArgs {
    #[command(flatten)]
    act: DeliveryActionArgs,
    /// The delivery's actual outcome
    #[arg(long, value_enum)]
    to: ResolvedState,
    /// Reason to record in the timeline
    #[arg(long = "reason", value_name = "TEXT")]
    why: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ResolvedState {
    Delivered,
    Failed,
}

pub async fn redrive(context: &CommandContext, args: &RedriveArgs) -> anyhow::Result<Exit> {
    let action = DeliveryAction::prepare(context, &args.act).await?;
    let send_number = args.after_send.unwrap_or(action.delivery.send);
    let explanation = format!(
        "Redrive requeues the delivery as send {send_number}, with the same message and the same key.{}",
        action.address_note()
    );
    action.execute(context, "redrive", &explanation, json!({ "after_send": send_number })).await
}

pub async fn send_again(context: &CommandContext, args: &SendAgainArgs) -> anyhow::Result<Exit> {
    let action = DeliveryAction::prepare(context, &args.act).await?;
    let send_number = args.after_send.unwrap_or(action.delivery.send);
    let next_send_number = u64::from(send_number) + 1;
    let duplicate_warning = if action.delivery.may_have_arrived {
        "An earlier copy may have arrived, so this may be a duplicate."
    } else {
        "No earlier copy is known to have arrived."
    };
    let explanation = format!(
        "Send again creates send {next_send_number} as a new message. {duplicate_warning}{}",
        action.address_note()
    );
    if !args.yes {
        let message = format!("{}\n{explanation}\nAdd --yes to confirm.", action.describe_delivery());
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    action.execute(context, "send-again", &explanation, json!({ "after_send": send_number })).await
}

pub async fn resolve(context: &CommandContext, args: &ResolveArgs) -> anyhow::Result<Exit> {
    let action = DeliveryAction::prepare(context, &args.act).await?;
    let target_state = match args.to {
        ResolvedState::Delivered => "delivered",
        ResolvedState::Failed => "failed",
    };
    let mut body = json!({ "to": target_state });
    if let Some(reason) = &args.why {
        body["why"] = reason.as_str().into();
    }
    action
        .execute(context, "resolve", &format!("Resolve marks the delivery as {target_state}; nothing is sent."), body)
        .await
}

struct DeliveryAction {
    client: Client,
    delivery: DeliveryView,
    idempotency_key: String,
}

impl DeliveryAction {
    /// Fetches the delivery to act on.
    ///
    /// # Errors
    /// The id is invalid, the delivery cannot be fetched, or the server is unavailable.
    async fn prepare(context: &CommandContext, args: &DeliveryActionArgs) -> anyhow::Result<Self> {
        if args.id.starts_with("run_") {
            let message = "this is a workflow's run; use `belfry workflows redrive` or `belfry workflows discard`";
            return Err(CommandError::new(Exit::Usage, message).into());
        }
        if args.id.parse::<belfry_domain::DeliveryId>().is_err() {
            return Err(CommandError::new(Exit::Usage, "expected a delivery id: dlv_ followed by 24 hex digits").into());
        }
        let client = Client::discover(&args.server, &context.load_config()?)?;
        let notification: NotificationView =
            super::status::fetch_notification(&client, &args.id).await?.parse("a notification")?;
        let delivery = notification.deliveries.into_iter().find(|candidate| candidate.id == args.id);
        let delivery =
            delivery.ok_or_else(|| CommandError::new(Exit::Failed, "the server returned a different delivery"))?;
        let key = args.key.as_ref().or(client.idempotency_key.as_ref()).cloned();
        Ok(Self { client, delivery, idempotency_key: key.unwrap_or_else(generate_idempotency_key) })
    }

    fn describe_delivery(&self) -> String {
        let delivery = &self.delivery;
        let address_suffix =
            if delivery.address.is_empty() { String::new() } else { format!(" to {}", delivery.address) };
        format!("{}, {}{address_suffix}: {}. {}", delivery.id, delivery.channel, delivery.state, delivery.reason)
    }

    fn address_note(&self) -> &'static str {
        if self.delivery.channel.parse().is_ok_and(ChannelKind::has_profile_address) {
            "\nIf the message follows its recipient's profile, as a receipt does, it goes to the address that the profile \
             has now. `belfry recipients show` prints that address."
        } else {
            ""
        }
    }

    async fn execute(
        self,
        context: &CommandContext,
        action_name: &str,
        explanation: &str,
        body: Value,
    ) -> anyhow::Result<Exit> {
        let retry_flags = match body["after_send"].as_u64() {
            Some(send_number) => format!("--key {} --expected-send {send_number}", self.idempotency_key),
            None => format!("--key {}", self.idempotency_key),
        };
        if context.output.format == Format::Table {
            eprintln!("{}\n{explanation}", self.describe_delivery());
        }
        let path = format!("/v1/deliveries/{}/{action_name}", self.delivery.id);
        let response = self.client.post(&path, Some(&self.idempotency_key), body.to_string()).await;
        let response =
            response.and_then(|response| response.error_for_status_with_flags(&flag_for_pointer)).map_err(|error| {
                match error.exit {
                    Exit::RetryLater => {
                        CommandError { message: format!("{error}\nRetry safely with {retry_flags}"), ..error }
                    }
                    _ => error,
                }
            })?;
        match context.output.format {
            Format::Json => {
                print_json(
                    &json!({ "key": self.idempotency_key, "replayed": response.replayed, "delivery": response.body }),
                )?;
            }
            Format::Table => {
                print(&format_result(&context.output, &response.parse("a delivery")?, response.replayed))?;
                eprintln!("Idempotency-Key: {}   (retry safely with {retry_flags})", self.idempotency_key);
            }
        }
        Ok(Exit::Ok)
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    match pointer {
        "/after_send" => Some("--expected-send".into()),
        "/to" => Some("--to".into()),
        "/why" => Some("--reason".into()),
        _ => None,
    }
}

fn format_result(output: &OutputStyle, delivery: &DeliveryView, replayed: bool) -> String {
    let note =
        if replayed { "Duplicate request: the action was already performed, so nothing was changed.\n" } else { "" };
    format!(
        "{}  send {}  {}  {}\n{note}",
        delivery.id,
        delivery.send,
        output.paint_state(&delivery.state),
        delivery.reason
    )
}
