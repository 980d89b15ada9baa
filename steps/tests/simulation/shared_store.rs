//! A correct store of keys, lists, logs and queues, to which a test adds its own failures.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use serde_json::{Value, json};

use crate::system::{Request, Response};

pub(crate) const CLIENT: &str = r#"
[client]
write = "POST /write/{{ key }}/{{ value }}"
read = "GET /read/{{ key }} | .value"
refused = ["shedding"]
queue = { enqueue = "POST /push/{{ queue }}/{{ value }}", dequeue = "POST /pop/{{ queue }} | .value" }
log = { send = "POST /push/{{ log }}/{{ value }} | .value", poll = "GET /poll/{{ log }}/{{ after or 0 }} | .value" }
transaction = { request = "POST /transact | .value", body = "{{ ops | tojson }}" }
"#;

/// All nodes share its data.
#[derive(Default)]
pub(crate) struct Store {
    data: BTreeMap<String, VecDeque<String>>,
}

impl Store {
    pub(crate) fn respond(&mut self, request: &Request) -> Response {
        let mut parts = request.path.split('/').skip(1);
        let [operation, key, value] = [(); 3].map(|()| parts.next().unwrap_or_default());
        let values = self.data.entry(key.to_owned()).or_default();
        let result = match operation {
            "transact" => self.transact(&request.body),
            "read" => json!(values.back()),
            "pop" => json!(values.pop_front()),
            "poll" => {
                let messages = (1..).zip(values).skip(value.parse().unwrap());
                messages.map(|it| json!(it)).collect()
            }
            _ => {
                values.push_back(value.replace("%20", " "));
                json!(values.len())
            }
        };
        Response::ok(json!({"value": result})).after(Duration::from_millis(50))
    }

    fn transact(&mut self, body: &str) -> Value {
        let ops: Vec<Value> = serde_json::from_str(body).unwrap();
        let results = ops.iter().map(|op| {
            let key = op["key"].as_str().unwrap().to_owned();
            let list = self.data.entry(key).or_default();
            list.extend(op["value"].as_str().map(str::to_owned));
            json!((op["op"] == "read").then_some(list))
        });
        results.collect()
    }
}
