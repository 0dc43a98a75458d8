//! Lists of channels, in which `push` stands for every push channel.

use belfry_domain::ChannelKind;
use serde::de::IntoDeserializer as _;
use serde::{Deserialize, Deserializer};

struct ChannelOrPush(Vec<ChannelKind>);

impl<'de> Deserialize<'de> for ChannelOrPush {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match String::deserialize(deserializer)?.as_str() {
            "push" => Ok(Self(ChannelKind::PUSH.into())),
            name => ChannelKind::deserialize(name.into_deserializer()).map(|channel| Self(vec![channel])),
        }
    }
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ChannelKind>, D::Error> {
    Ok(Vec::<ChannelOrPush>::deserialize(deserializer)?.into_iter().flat_map(|entry| entry.0).collect())
}
