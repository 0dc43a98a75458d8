//! Parses a category from a request, and looks up the names that settings and suppressions refer to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::category::{Categories, Category};
use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::platform::Platform;
use belfry_core::policy::Policy;
use belfry_core::policy::defaults::DefaultsSource;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::engagement::{Track, Tracked};
use belfry_domain::frequency::Frequency;
use belfry_domain::workflow::SendStep;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::{members, request, require_object};
use belfry_request::schema::Kind;
use belfry_request::{closed_sets, rules};

use crate::Directory;
use crate::preferences::request::{Switches, frequency_name};

const MAX_TITLE_CHARS: usize = 100;
const MAX_TITLES_BYTES: usize = 4_096;

request! {
    /// Something that recipients can opt out of, such as "Mentions".
    pub struct NewCategory {
        /// The class that decides guarantee, priority and caps. It cannot change, even after the category is deleted.
        pub class: Option<String> = text(64).required().example("transactional"),
        /// What recipients see, by language tag. At most 100 characters each, and 4 KiB in all.
        pub titles: Option<BTreeMap<String, String>> = custom(Kind::StringMap, read_titles),
        /// Applies unless the recipient or their workspace has a setting.
        pub defaults: Option<Switches> = nested::<Switches>(),
        /// What recipients can choose from. The first is the default.
        pub frequencies: Vec<Frequency> = list(Frequency::ALL.len(), frequency_name()),
        /// What is tracked in its emails. If absent, the class decides.
        pub track: Option<Vec<Tracked>> = list(Tracked::ALL.len(), tracked_name()),
    }
}

fn tracked_name<'a>() -> rules::Rule<impl rules::Reader<'a, Tracked>> {
    rules::string(rules::one_of(Tracked::ALL, Tracked::name, "must be clicks or opens"))
        .doc_as::<closed_sets::Tracked>()
}

fn read_titles(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    require_object(node, problems)?;
    rules::check_size(node.raw, MAX_TITLES_BYTES, problems).then_some(())?;
    let titles = members(node).filter_map(|(tag, title)| {
        problems.within(tag, |problems| {
            problems.check("", is_language_tag(tag).then_some(()).ok_or(INVALID_TAG_MESSAGE))?;
            Some((tag.replace('_', "-").to_ascii_lowercase(), rules::text(MAX_TITLE_CHARS).read(title, problems)?))
        })
    });
    Some(titles.collect())
}

impl NewCategory {
    pub fn validate(self, name: &str, catalog: &Catalog, problems: &mut Problems) -> Option<Category> {
        if catalog.policy.classes.contains_key(name) && !catalog.categories.live.contains_key(name) {
            problems.add("/path/name", "is the name of a class, which is a category already");
        }
        if BTreeSet::from_iter(&self.frequencies).len() < self.frequencies.len() {
            problems.add("/frequencies", "must not repeat a value");
        }
        let class = self.class?;
        if !catalog.policy.classes.contains_key(&class) {
            problems.add("/class", catalog.unknown_class_message());
        }
        let defaults = self.defaults.unwrap_or_default().into_toggles();
        if catalog.is_required(&class) && defaults.disables_any() {
            problems.add("/defaults", "cannot turn off a category of a required class");
        }
        let is_tracked = self.track.as_ref().is_some_and(|track| !track.is_empty());
        if is_tracked && catalog.policy.admission_rules(&class).is_sensitive {
            problems.add("/track", "must be empty: a sensitive class is never tracked");
        } else if is_tracked && catalog.policy.links.is_unreachable {
            problems.add("/track", "needs http.public_url, so that recipients can reach tracked links");
        }
        Some(Category {
            name: name.to_owned(),
            class,
            titles: self.titles.unwrap_or_default(),
            defaults,
            frequencies: self.frequencies,
            track: self.track.map(Track::from_iter),
        })
    }
}

/// The configured classes and one owner's categories.
pub struct Catalog {
    pub policy: Arc<Policy>,
    pub categories: Arc<Categories>,
}

impl Catalog {
    pub(crate) async fn load(
        platform: &Platform,
        defaults: &DefaultsSource,
        owner: &Owner,
    ) -> Result<Self, StoreError> {
        let categories = defaults.load(owner, None).await?.categories.unwrap_or_default();
        Ok(Self { policy: (platform.policy)(), categories })
    }

    /// Returns the class of a category or class. Deleted categories count, because their opt-outs remain.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn class_of<'a>(&'a self, name: &'a str) -> Result<&'a str, String> {
        if self.policy.classes.contains_key(name) && !self.categories.live.contains_key(name) {
            return Ok(name);
        }
        let class = self.categories.find(name).map(|category| category.class.as_str());
        class.ok_or_else(|| format!("{}, or a stored category", self.unknown_class_message()))
    }

    #[must_use]
    pub fn is_required(&self, class: &str) -> bool {
        self.policy.classes.get(class).is_some_and(|class| class.required)
    }

    /// Returns the titles of a category or class, by language.
    #[must_use]
    pub fn titles(&self, name: &str) -> &BTreeMap<String, String> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        let class_titles = self.policy.links.pages.get(name).map_or(&NONE, |page| &page.titles);
        self.categories.live.get(name).map_or(class_titles, |category| &category.titles)
    }

    pub(crate) fn categories_in<'a>(&'a self, class: &'a str) -> impl Iterator<Item = &'a str> {
        let categories = self.categories.live.values().filter(move |category| category.class == class);
        categories.map(|category| category.name.as_str())
    }

    fn unknown_class_message(&self) -> String {
        let names: Vec<_> = self.policy.classes.keys().map(String::as_str).collect();
        format!("is not a configured class; must be one of {}", names.join(", "))
    }
}

/// Returns the class of the category `name`. Each class is a category too. If a class was added under the name of a
/// category, the category keeps its meaning, unless the request names that class.
pub fn find_class(
    categories: &Categories,
    policy: &Policy,
    requested_class: Option<&str>,
    name: &str,
    accepts_deleted: bool,
) -> Result<String, FieldProblem> {
    let category = if accepts_deleted { categories.find(name) } else { categories.live.get(name) };
    let is_class = policy.classes.contains_key(name);
    let class = match category {
        Some(category) if !(is_class && requested_class == Some(name)) => &category.class,
        _ if is_class => name,
        _ => return Err(FieldProblem::new("/category", "does not exist; create it with PUT /v1/categories/{name}")),
    };
    if requested_class.is_some_and(|requested| requested != class) {
        return Err(FieldProblem::new("/class", format!("must be {class}, the class of the category, or be omitted")));
    }
    if !policy.classes.contains_key(class) {
        return Err(FieldProblem::new("/category", format!("belongs to the class {class}, which is not configured")));
    }
    Ok(class.to_owned())
}

impl Directory {
    /// Returns the class of `category`, or the problem with a request that names it together with `class`.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn resolve_category(
        &self,
        owner: &Owner,
        class: Option<&str>,
        category: &str,
    ) -> Result<Result<String, FieldProblem>, StoreError> {
        let categories = self.categories.all(owner).await?;
        Ok(find_class(&categories, &(self.platform.policy)(), class, category, false))
    }

    /// Without their encryption key the categories are left out, so that opting out of a class still works.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn catalog(&self, owner: &Owner) -> Result<Catalog, StoreError> {
        Catalog::load(&self.platform, &self.defaults, owner).await
    }
}

/// The built-in templates that are security mail in any class.
pub const SECURITY_TEMPLATES: [&str; 3] = ["login_code", "password_reset", "security_alert"];

impl Catalog {
    /// Whether this would be tracked in the email of a step.
    #[must_use]
    pub fn tracks(&self, send: &SendStep, tracked: Tracked) -> bool {
        let links = &self.policy.links;
        let category = send.category.as_ref().and_then(|name| self.categories.find(name));
        let class = category.map_or(send.class.as_str(), |category| category.class.as_str());
        let track =
            category.and_then(|category| category.track.as_ref()).or_else(|| Some(&links.pages.get(class)?.track));
        !links.is_unreachable
            && !self.policy.is_sensitive(class)
            && !SECURITY_TEMPLATES.contains(&send.template.as_str())
            && track.is_some_and(|track| track.contains(&tracked))
    }
}
