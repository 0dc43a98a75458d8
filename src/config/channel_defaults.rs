//! Gives a channel without a list of providers its only provider.

use std::collections::BTreeMap;

use belfry_domain::ChannelKind;
use figment::value::Value;

use super::layers::find;
use super::reader::ConfigReader;
use super::{AlertsConfig, ProviderConfig};

/// Adds each such list as a default, which a stored list overrides. A provider that an alert target names may be meant
/// for alerts alone, so it is left out.
pub(super) fn add_only_providers(
    reader: &mut ConfigReader,
    providers: &BTreeMap<String, ProviderConfig>,
    alerts: &AlertsConfig,
) {
    for &channel in ChannelKind::ALL {
        let key = format!("channels.{channel}.providers");
        let candidates = providers.iter().filter(|(name, provider)| {
            provider.channel == Some(channel) && alerts.to.values().all(|target| target.provider != **name)
        });
        let names = Vec::from_iter(candidates.map(|(name, _)| name.as_str()));
        match names[..] {
            _ if find(&reader.tree, &key).is_some() => {}
            [] => {}
            [name] => reader.add_default(&key, Value::from(vec![name])),
            _ => {
                reader.report(&key, format!("is required; list {} in order of preference", names.join(", ")));
                reader.add_default(&key, Value::from(vec![names[0]]));
            }
        }
    }
}
