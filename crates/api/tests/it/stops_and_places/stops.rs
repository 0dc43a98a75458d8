//! The ways to stop a message, and what each of them must cover.

use belfry_domain::workflow::RunEnd;

use super::Cell;
use super::places::Place;

/// Declares the enum together with the list of its variants, so that none can be left out.
macro_rules! stops {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Stop {
            $($(#[$doc])* $name,)*
        }

        impl Stop {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }
    };
}

stops! {
    /// Shows that the message is sent from every place.
    Nothing,
    Cancel,
    BulkCancel,
    BulkCancelWithRuns,
    BulkCancelOfRecipient,
    WorkflowCancel,
    WorkflowCancelOfRecipient,
    WorkflowCancelKeepingMessages,
    WorkflowCancelBySequence,
    Replace,
    ExitOn,
    WithdrawNotification,
    WithdrawTrigger,
    WithdrawCancelKey,
    DeleteRecipient,
}

impl Stop {
    /// Returns the OpenAPI operation that requests the stop.
    pub const fn operation(self) -> Option<&'static str> {
        Some(match self {
            Self::Nothing => return None,
            Self::Cancel => "cancel",
            Self::BulkCancel | Self::BulkCancelWithRuns | Self::BulkCancelOfRecipient => "cancel_many",
            Self::WorkflowCancel
            | Self::WorkflowCancelOfRecipient
            | Self::WorkflowCancelKeepingMessages
            | Self::WorkflowCancelBySequence => "cancel_workflow",
            Self::Replace => "trigger_workflow",
            Self::ExitOn => "send_workflow_event",
            Self::WithdrawNotification | Self::WithdrawTrigger | Self::WithdrawCancelKey => "withdraw_messages",
            Self::DeleteRecipient => "remove_recipient",
        })
    }

    /// The workflow's `keep_messages`. It is true wherever it must make no difference.
    pub const fn keeps_messages(self) -> bool {
        !matches!(self, Self::WorkflowCancel | Self::WorkflowCancelOfRecipient)
    }

    /// Whether the place has what the request must name. A run has no notification yet, and `send_at` has no trigger.
    pub fn can_name(self, place: Place) -> bool {
        match self {
            Self::Cancel | Self::WithdrawNotification => !place.is_in_run(),
            Self::WithdrawTrigger => place != Place::SendAt,
            _ => true,
        }
    }

    pub fn covers(self, place: Place) -> bool {
        match self {
            Self::Nothing => false,
            Self::Cancel | Self::BulkCancel | Self::WithdrawNotification => !place.is_in_run(),
            Self::BulkCancelWithRuns | Self::BulkCancelOfRecipient => true,
            Self::WorkflowCancelKeepingMessages => place.is_in_run(),
            Self::WorkflowCancel
            | Self::WorkflowCancelOfRecipient
            | Self::WorkflowCancelBySequence
            | Self::Replace
            | Self::ExitOn
            | Self::WithdrawTrigger
            | Self::WithdrawCancelKey => place != Place::SendAt,
            // What is due at once still goes.
            Self::DeleteRecipient => place.is_in_run() && place != Place::FanOut,
        }
    }

    /// Whether a sleeping run must end like this. A new way to end a run does not compile until it is listed here.
    pub fn ends_run_as(self, end: RunEnd) -> bool {
        match end {
            RunEnd::Completed => !self.covers(Place::Delay),
            RunEnd::Cancelled => self.covers(Place::Delay) && !matches!(self, Self::Replace | Self::ExitOn),
            RunEnd::Replaced => self == Self::Replace,
            RunEnd::Exited(_) => self == Self::ExitOn,
            // The workflow's own steps decide these.
            RunEnd::Stopped
            | RunEnd::Throttled
            | RunEnd::Merged
            | RunEnd::Dropped(_)
            | RunEnd::Muted
            | RunEnd::Failed(_) => false,
        }
    }
}

impl Cell<'_> {
    pub async fn request_stop(&mut self) {
        let request = match self.stop {
            Stop::Nothing => return,
            Stop::Cancel => "POST notifications/$notification/cancel",
            Stop::BulkCancel => r#"POST cancellations {"filter":{"group":"g"},"why":"typo"}"#,
            Stop::BulkCancelWithRuns => r#"POST cancellations {"filter":{"group":"g"},"runs":true,"why":"typo"}"#,
            Stop::BulkCancelOfRecipient => {
                r#"POST cancellations {"filter":{"recipient":"ann"},"runs":true,"why":"left"}"#
            }
            Stop::WorkflowCancel | Stop::WorkflowCancelKeepingMessages => {
                r#"POST workflows/w/cancel {"cancel_key":"k"}"#
            }
            Stop::WorkflowCancelOfRecipient => r#"POST workflows/w/cancel {"cancel_key":"k","recipients":["ann"]}"#,
            Stop::WorkflowCancelBySequence => r#"POST workflows/w/cancel {"cancel_key":"k","sequence":1}"#,
            // Bob has no address, so the new trigger sends nothing.
            Stop::Replace => {
                r#"POST workflows/w/trigger {"to":{"recipients":["bob"]},"cancel_key":"k","replace":true}"#
            }
            Stop::ExitOn => r#"POST workflows/w/events {"event":"left","recipient":"ann"}"#,
            Stop::WithdrawNotification => r#"POST withdrawals {"notification":"$notification"}"#,
            Stop::WithdrawTrigger => r#"POST withdrawals {"trigger":"$trigger"}"#,
            Stop::WithdrawCancelKey => r#"POST withdrawals {"workflow":"w","cancel_key":"k"}"#,
            Stop::DeleteRecipient => "DELETE recipients/ann",
        };
        self.player.step(request).await;
    }
}
