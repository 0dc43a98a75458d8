//! Checks for [`EmailApi::unsupported_content`](super::EmailApi::unsupported_content) that several APIs need. Each
//! returns `None` if the email passes, and otherwise a phrase that completes the error message "… cannot send".

use belfry_core::message::{Address, Attachment, EmailMessage};

use crate::mime::size;

const MIB: usize = 1024 * 1024;
/// The file types that Amazon SES refuses. Resend sends through SES.
pub const SES_FORBIDDEN_EXTENSIONS: &str = "ade adp app asp bas bat cer chm cmd com cpl crt csh der exe fxp gadget hlp \
    hta inf ins isp its js jse ksh lib lnk mad maf mag mam maq mar mas mat mau mav maw mda mdb mde mdt mdw mdz msc \
    msh msh1 msh1xml msh2 msh2xml mshxml msi msp mst ops pcd pif plg prf prg ps1 ps1xml ps2 ps2xml psc1 psc2 reg scf \
    scr sct shb shs sys tmp url vb vbe vbs vps vsmacros vss vst vsw vxd ws wsc wsf wsh xnk";

/// Rejects non-ASCII local parts, for an API that does not support internationalized addresses (RFC 6531). An
/// international domain is allowed, because it is sent as punycode.
#[must_use]
pub fn non_ascii_address(mail: &EmailMessage, recipient: &Address) -> Option<String> {
    let mailboxes = mail.from.iter().chain(&mail.reply_to).chain(&mail.to).chain(&mail.cc);
    let mut addresses = mailboxes.map(|mailbox| &mailbox.email).chain([recipient]);
    addresses
        .any(|address| address.0.rsplit_once('@').is_some_and(|(local_part, _)| !local_part.is_ascii()))
        .then(|| "an email with an address that has non-ASCII characters before the @".to_owned())
}

/// Rejects alternative bodies, for an API that takes only a text and an HTML body.
#[must_use]
pub fn alternative_body(mail: &EmailMessage) -> Option<String> {
    (!mail.alternatives.is_empty())
        .then(|| "alternative bodies, such as a calendar invitation or AMP; use an attachment instead".to_owned())
}

/// Rejects a repeated header, for an API that takes headers as a JSON object.
#[must_use]
pub fn repeated_header(mail: &EmailMessage) -> Option<String> {
    let names: Vec<&str> = mail.headers.iter().chain(&mail.raw_headers).map(|(name, _)| name.as_str()).collect();
    let is_repeated =
        |index: &usize| names[..*index].iter().any(|earlier_name| earlier_name.eq_ignore_ascii_case(names[*index]));
    (0..names.len()).find(is_repeated).map(|index| format!("the header {} more than once", names[index]))
}

#[must_use]
pub fn empty_subject(mail: &EmailMessage) -> Option<String> {
    mail.subject.trim().is_empty().then(|| "an email without a subject".to_owned())
}

/// Rejects an email whose MIME encoding exceeds the API's size limit.
#[must_use]
pub fn larger_than(mail: &EmailMessage, max_mib: usize) -> Option<String> {
    size::exceeds(mail, max_mib * MIB)
        .then(|| format!("an email of more than {max_mib} MiB, with attachments counted after base64 encoding"))
}

/// Rejects an attachment with one of these extensions, which are separated by spaces.
#[must_use]
pub fn forbidden_attachment(mail: &EmailMessage, forbidden: &str) -> Option<String> {
    let mut extensions = mail.attachments.iter().filter_map(file_extension);
    let extension = extensions.find(|extension| forbidden.split(' ').any(|listed| listed == extension))?;
    Some(format!("an attachment whose file name ends in .{extension}"))
}

/// Returns the extension of an attachment's file name in lower case.
#[must_use]
pub fn file_extension(attachment: &Attachment) -> Option<String> {
    attachment.filename.rsplit_once('.').map(|(_, extension)| extension.to_ascii_lowercase())
}
