//! The words by which consent is recognised in the names and cells of columns.

/// Comparison keys, separated by spaces.
#[derive(Clone, Copy)]
pub(super) struct Words(pub &'static str);

impl Words {
    pub fn contains(self, key: &str) -> bool {
        // The substring search rejects most cells much faster than splitting does.
        self.0.contains(key) && self.iter().any(|word| word == key)
    }

    pub fn iter(self) -> impl Iterator<Item = &'static str> {
        self.0.split(' ')
    }
}

/// Values that are an opt-out in any column.
pub(super) const OPT_OUTS: Words = Words(
    "unsubscribed unsubbed unsub optedout optout donotcontact donotemail donotmail donotsolicit abgemeldet avregistrerad \
     désabonné désinscrit uitgeschreven afgemeld disiscritto",
);
pub(super) const OPT_INS: Words = Words("subscribed optedin optin");
/// Values that are understood only in an opt-in column.
pub(super) const AGREEMENTS: Words = Words("ok granted agreed accepted erteilt");
pub(super) const WITHDRAWALS: Words = Words("stop revoked declined refused baja widerrufen nichterteilt");
/// Values that may be an opt-out if their column also has one of [`OPT_OUTS`] or [`OPT_INS`].
pub(super) const DOUBTFUL_STATUSES: Words = Words(
    "bounced hardbounced hardbounce cleaned complained spam junk pending unconfirmed inactive cancelled canceled \
     suppressed blocked blocklisted blacklisted removed deleted neversubscribed notsubscribed nonsubscribed \
     nocontact",
);
/// Beside an active status, these show that the column comes from a mailing service.
pub(super) const DELIVERY_FAILURES: Words = Words("bounced hardbounced hardbounce complained cleaned");
/// Statuses whose opposite may be an opt-out. In a suppression list, they may describe the suppression instead.
pub(super) const ACTIVE_STATUSES: Words = Words("active aktiv enabled");
/// Statuses that say nothing against sending.
pub(super) const NEUTRAL_STATUSES: Words = Words("confirmed verified valid regular member free premium trial trialing");
/// Statuses which show that their column is about orders, bookings or plans.
pub(super) const BUSINESS_STATUSES: Words = Words(
    "paid unpaid overdue due pastdue refunded shipped processing fulfilled unfulfilled open resolved completed \
     scheduled booked attending attended waitlist waitlisted monthly annual yearly basic pro checkedin checkedout",
);
pub(super) const TICKS: [char; 4] = ['✓', '✔', '✅', '☑'];

/// Words in a column's name for the messages that a person can agree to.
pub(super) const MESSAGES: Words =
    Words("email emails mailing mailings sms text texts txt texting whatsapp communication communications");
pub(super) const MARKETING: Words = Words(
    "marketing newsletter newsletters promo promos promotions promotional offers news werbung nyhetsbrev nieuwsbrief \
     angebote erbjudanden reklam reclame aanbiedingen offres publicité publicidad promociones ofertas boletín offerte",
);
/// These name messages only beside a permission or a refusal, as in `OK to contact`.
pub(super) const CONTACT: Words = Words("contact contacted updates messages posted informed touch hear");
pub(super) const PERMISSIONS: Words = Words(
    "accept accepts allow allows allowed ok okay receive receives can may want wants agree agrees agreed permission \
     consent consents consented optin optedin subscribe subscribed keep stay like erlaubt erhalten einwilligung \
     zustimmung samtycke toestemming ontvangen accepte consentement recevoir acepta autoriza consentimiento recibir \
     accetta consenso ricevere aceita consentimento receber",
);
pub(super) const REFUSALS: Words = Words(
    "no not dont never stop exclude excluded block blocked suppress suppressed decline declined declines refuse \
     refused refuses disabled optout optedout unsub unsubscribe unsubscribed kein keine ej inte geen niet ne pas non refus \
     sin não",
);
/// Words that do not change what a name means.
pub(super) const FILLERS: Words = Words(
    "is has be do does would to by via por for from of on in the our me i we you and or all any list send join enabled \
     flag y n subscriber subscription signup preference notifications",
);
/// Words of names such as `Email verified`, which state a fact and not a wish.
pub(super) const FACTS: Words = Words(
    "verified verification confirmed valid validated sent opened opens clicked clicks delivered received replied \
     primary html invite invited edit mfa 2fa country state address qualified paid used",
);
/// Last words of names such as `Unsubscribe link`, whose columns hold details and not the consent itself.
pub(super) const DETAILS: Words = Words(
    "id uuid url link token ip name title text version source reason method campaign count plan tier price time \
     timestamp date at on since until expires start end",
);
/// Words for what a person may agree to apart from messages.
pub(super) const OTHER_SUBJECTS: Words =
    Words("push call calls cookie cookies tracking terms postal paper photo photos photography medical");
pub(super) const FORMER: Words = Words("previous former old");
/// Names of columns whose cells list several values.
pub(super) const TAG_COLUMNS: Words = Words("tags labels groups lists segments categories");
/// Names of columns that mark a person whom no message should or can reach any more.
pub(super) const GONE: Words = Words(
    "deceased dead died death passedaway goneaway verstorben sterbedatum avliden overleden décédé décédée décès \
     fallecido deceduto falecido",
);
/// Values that are a no in such a column.
pub(super) const NOT_GONE: Words = Words("alive living notdeceased none");
