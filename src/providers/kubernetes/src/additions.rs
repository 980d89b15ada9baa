//! The file of `kube_pod`: fields that users add to the manifests of pods, volume claims and namespaces.

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// The label of a namespace with its Pod Security level.
const LEVEL: &str = "pod-security.kubernetes.io/enforce";

/// The added fields of each kind of object; null for none.
#[derive(Debug, Clone, Default)]
pub(crate) struct Additions {
    pub(crate) pod: Value,
    pub(crate) claim: Value,
    pub(crate) namespace: Value,
}

impl Additions {
    /// Reads YAML documents. One without a `kind` is about pods.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        // Kubernetes reads YAML 1.1, in which a file mode such as 0440 is an octal number.
        let options = serde_saphyr::options! { legacy_octal_numbers: true };
        let documents = serde_saphyr::from_multiple_with_options::<Value>(text, options);
        let mut additions = Self::default();
        for document in documents.map_err(|error| error.to_string())? {
            if !document["metadata"]["namespace"].is_null() {
                return Err("to use an existing namespace, replace metadata.namespace by a document with `kind: Namespace` and its metadata.name".to_owned());
            }
            let target = match document["kind"].as_str().unwrap_or("Pod") {
                "Pod" => &mut additions.pod,
                "PersistentVolumeClaim" => &mut additions.claim,
                "Namespace" => &mut additions.namespace,
                other => {
                    return Err(format!(
                        "unknown kind {other:?}; expected Pod, PersistentVolumeClaim or Namespace"
                    ));
                }
            };
            merge(target, &document);
        }
        Ok(additions)
    }

    /// The existing namespace of all objects, if each cluster does not get its own.
    pub(crate) fn existing_namespace(&self) -> Option<&str> {
        self.namespace["metadata"]["name"].as_str()
    }

    /// The Pod Security level of namespaces, if it is given.
    pub(crate) fn level(&self) -> Option<&str> {
        self.namespace["metadata"]["labels"][LEVEL].as_str()
    }

    /// The names of the secrets with which pods pull images.
    pub(crate) fn pull_secrets(&self) -> Vec<&str> {
        let secrets = self.pod["spec"]["imagePullSecrets"].as_array();
        let secrets = secrets.into_iter().flatten();
        secrets.filter_map(|it| it["name"].as_str()).collect()
    }
}

/// The object with the fields of `manifest` and `additions`.
///
/// # Errors
/// A field that its type does not have, which would be dropped, or one of a wrong type.
pub(crate) fn object<K>(mut manifest: Value, additions: &Value) -> Result<K, String>
where
    K: Serialize + DeserializeOwned,
{
    merge(&mut manifest, additions);
    let object = K::deserialize(&manifest).map_err(|error| error.to_string())?;
    let kept = serde_json::to_value(&object).map_err(|error| error.to_string())?;
    match dropped(&manifest, &kept) {
        Some(path) => Err(format!("unknown field {}", path.trim_start_matches('.'))),
        None => Ok(object),
    }
}

/// The path of the first field of `given` that is not `kept`.
fn dropped(given: &Value, kept: &Value) -> Option<String> {
    match given {
        Value::Null => None,
        _ if kept.is_null() => Some(String::new()),
        Value::Object(fields) => fields
            .iter()
            .find_map(|(name, field)| Some(format!(".{name}{}", dropped(field, &kept[name])?))),
        Value::Array(items) => (items.iter().enumerate())
            .find_map(|(index, item)| Some(format!("[{index}]{}", dropped(item, &kept[index])?))),
        _ => None,
    }
}

/// Adds the fields of `additions`. Items of lists are merged by position.
fn merge(target: &mut Value, additions: &Value) {
    match (target, additions) {
        (_, Value::Null) => {}
        (Value::Object(target), Value::Object(additions)) => {
            for (name, addition) in additions {
                merge(target.entry(name).or_insert(Value::Null), addition);
            }
        }
        (Value::Array(target), Value::Array(additions)) => {
            target.resize(target.len().max(additions.len()), Value::Null);
            for (item, addition) in target.iter_mut().zip(additions) {
                merge(item, addition);
            }
        }
        (target, addition) => *target = addition.clone(),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_mode_with_a_leading_zero_is_octal() {
        for mode in ["0440", "0o440", "288"] {
            let text = format!("spec: {{volumes: [{{name: a, secret: {{defaultMode: {mode}}}}}]}}");
            let additions = Additions::parse(&text).unwrap();
            let pod = json!(object::<Pod>(json!({}), &additions.pod).unwrap());
            assert_eq!(pod["spec"]["volumes"][0]["secret"]["defaultMode"], 0o440);
        }
    }
}
