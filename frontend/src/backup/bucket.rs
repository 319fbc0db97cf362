//! Connects to S3-compatible storage, as the `AWS_*` variables describe it.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use object_store::ObjectStore;
use url::{Host, Url};

/// Returns a client of a bucket. Nothing is sent yet.
pub(super) fn connect(bucket: &str, may_ask_instance: bool) -> Result<Arc<dyn ObjectStore>> {
    use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};

    let mut builder = AmazonS3Builder::from_env().with_bucket_name(bucket);
    let value = |key: Key| builder.get_config_value(&key);
    let has = |key: Key| value(key).is_some();
    // With none of these, the library would turn to the instance metadata service.
    let has_credentials = has(Key::AccessKeyId)
        || has(Key::SecretAccessKey)
        || (has(Key::WebIdentityTokenFile) && has(Key::RoleArn))
        || has(Key::ContainerCredentialsRelativeUri)
        || (has(Key::ContainerCredentialsFullUri) && has(Key::ContainerAuthorizationTokenFile))
        || value(Key::SkipSignature).as_deref() == Some("true");
    ensure!(
        has_credentials || may_ask_instance,
        "no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give --instance-credentials"
    );
    let endpoint = value(Key::S3Endpoint).or_else(|| value(Key::Endpoint));
    if endpoint.as_deref().map(uses_http).transpose()? == Some(true) {
        builder = builder.with_allow_http(true);
    }
    Ok(Arc::new(builder.build()?))
}

/// Whether an endpoint is without TLS. That is an error beyond loopback, unless the operator allows it.
fn uses_http(endpoint: &str) -> Result<bool> {
    let url = Url::parse(endpoint).ok();
    let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.context("AWS_ENDPOINT_URL must be a URL that begins with https:// or http://")?;
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    ensure!(
        url.scheme() == "https" || is_loopback || std::env::var("AWS_ALLOW_HTTP").is_ok_and(|value| value == "true"),
        "the backup would cross the network in the clear: use an https endpoint, or set AWS_ALLOW_HTTP=true"
    );
    Ok(url.scheme() == "http")
}
