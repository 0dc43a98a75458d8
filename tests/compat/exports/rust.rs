//! Lists the Rust SDK's exported items, with their fields, variants, traits and signatures.

use quote::{ToTokens, quote};
use syn::{Attribute, FnArg, ImplItem, Item, ReceiverKind, Signature, TraitItem, Type, UseTree, Visibility};

use crate::fixture::Names;
use crate::program::{files_below, source_root};

pub fn rust_names() -> Names {
    let sources = source_root().join("clients/rust/src");
    let parse = |file| syn::parse_file(&std::fs::read_to_string(file).unwrap()).unwrap().items;
    let mut names = Names::new();
    for item in parse(sources.join("lib.rs")) {
        match item {
            Item::Use(item) if is_public(&item.vis) => names.extend(imported_names(&item.tree)),
            Item::Mod(module) if is_public(&module.vis) => {
                let items = parse(sources.join(format!("{}.rs", module.ident)));
                let definitions = items.iter().filter(|item| !matches!(item, Item::Impl(_))).filter_map(describe);
                names.extend(definitions.map(|(name, _)| format!("{}::{name}", module.ident)));
            }
            _ => {}
        }
    }
    let paths = names.clone();
    for (name, members) in files_below(&sources).into_iter().flat_map(parse).filter_map(|item| describe(&item)) {
        if let Some(path) = paths.iter().find(|path| path.rsplit("::").next() == Some(name.as_str())) {
            names.extend(members.iter().map(|member| format!("{path}: {member}")));
        }
    }
    names
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn text(syntax: &impl ToTokens) -> String {
    syntax.to_token_stream().to_string()
}

fn imported_names(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(path) => imported_names(&path.tree),
        UseTree::Group(group) => group.items.iter().flat_map(imported_names).collect(),
        UseTree::Rename(import) => vec![text(&import.rename)],
        UseTree::Name(_) | UseTree::Glob(_) => vec![text(tree)],
    }
}

/// Returns the name of a public item, or of the type that an `impl` is for, and what callers can use of it.
fn describe(item: &Item) -> Option<(String, Vec<String>)> {
    let field_text = |field: &syn::Field| format!("{}: {}", text(&field.ident), text(&field.ty));
    let (name, members) = match item {
        Item::Fn(item) if is_public(&item.vis) => (&item.sig.ident, vec![signature(&item.sig)]),
        Item::Const(item) if is_public(&item.vis) => (&item.ident, vec![text(&item.ty)]),
        Item::Type(item) if is_public(&item.vis) => (&item.ident, vec![text(&item.ty)]),
        Item::Struct(item) if is_public(&item.vis) => {
            let fields = item.fields.iter().filter(|field| is_public(&field.vis)).map(field_text);
            (&item.ident, fields.chain(derived_traits(&item.attrs)).collect())
        }
        Item::Enum(item) if is_public(&item.vis) => {
            let mut members = derived_traits(&item.attrs);
            for variant in &item.variants {
                members.push(text(&variant.ident));
                members.extend(variant.fields.iter().map(|field| format!("{}.{}", variant.ident, field_text(field))));
            }
            (&item.ident, members)
        }
        Item::Trait(item) if is_public(&item.vis) => {
            let methods = item.items.iter().filter_map(|member| match member {
                TraitItem::Fn(method) => Some(signature(&method.sig)),
                _ => None,
            });
            (&item.ident, methods.collect())
        }
        Item::Impl(item) => {
            let Type::Path(self_type) = &*item.self_ty else { return None };
            let members = item.items.iter().filter_map(|member| match member {
                ImplItem::Fn(method) if is_public(&method.vis) => Some(signature(&method.sig)),
                ImplItem::Const(constant) if is_public(&constant.vis) => Some(text(&constant.ident)),
                _ => None,
            });
            (
                &self_type.path.segments.last()?.ident,
                members.chain(item.trait_.iter().map(|(path, _)| implementation(path))).collect(),
            )
        }
        _ => return None,
    };
    Some((text(name), members))
}

fn implementation(path: &syn::Path) -> String {
    format!("impl {}", text(&path.segments.last()))
}

fn derived_traits(attributes: &[Attribute]) -> Vec<String> {
    let mut traits = Vec::new();
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("derive")) {
        attribute
            .parse_nested_meta(|derived| {
                traits.push(implementation(&derived.path));
                Ok(())
            })
            .unwrap();
    }
    traits
}

/// Formats a signature without its parameter names, which callers do not depend on.
fn signature(Signature { asyncness, ident, generics, inputs, output, .. }: &Signature) -> String {
    let types = inputs.iter().map(|input| match input {
        FnArg::Receiver(receiver) => match &receiver.kind {
            ReceiverKind::Value => quote!(Self),
            ReceiverKind::Reference(_, lifetime, mutability) => quote!(&#lifetime #mutability Self),
            ReceiverKind::Typed(_, receiver_type) => receiver_type.to_token_stream(),
            _ => receiver.to_token_stream(),
        },
        FnArg::Typed(parameter) => parameter.ty.to_token_stream(),
    });
    quote!(#asyncness fn #ident #generics(#(#types),*) #output).to_string()
}
