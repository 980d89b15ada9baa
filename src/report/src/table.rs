//! Aligned text tables, and the table of nodes.

mod fit;

use readable::joined;
use trellis_domain::{NodeHandle, NodeInventory};

pub use fit::fit_tables;

/// An empty cell.
pub(crate) const EMPTY: &str = "-";

/// One line for each row, below the headings, without trailing spaces and without a final line break.
pub(crate) fn table(headings: &[&str], rows: &[Vec<String>]) -> String {
    let headings = headings
        .iter()
        .map(|heading| (*heading).to_owned())
        .collect();
    let rows: Vec<&Vec<String>> = std::iter::once(&headings).chain(rows).collect();
    let width = |column: usize| {
        let cells = rows.iter().map(|row| row[column].chars().count());
        cells.max().unwrap_or_default()
    };
    let widths: Vec<usize> = (0..headings.len()).map(width).collect();
    let line = |row: &&Vec<String>| {
        let cells = row.iter().zip(&widths);
        let cells = cells.map(|(cell, width)| format!("{cell:<width$}"));
        joined(cells, "  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// The nodes of a cluster, one in each line.
pub fn inventory_table(inventory: &NodeInventory) -> String {
    nodes_table(&inventory.nodes().cloned().collect::<Vec<_>>())
}

/// The same for nodes of several clusters.
pub fn nodes_table(nodes: &[NodeHandle]) -> String {
    if nodes.is_empty() {
        return "(no nodes)".to_owned();
    }
    let headings = [
        "NODE",
        "ORIGIN",
        "OWNERSHIP",
        "STATE",
        "ENDPOINTS",
        "INSTANCE",
    ];
    let row = |node: &NodeHandle| {
        vec![
            match &node.kind {
                Some(kind) => format!("{node} ({kind})"),
                None => node.name().to_string(),
            },
            list(&node.origins),
            node.ownership.to_string(),
            node.state.to_string(),
            list(node.endpoints.iter().filter(|it| !it.is_placeholder())),
            node.instance.clone().unwrap_or_else(|| EMPTY.to_owned()),
        ]
    };
    table(&headings, &nodes.iter().map(row).collect::<Vec<_>>())
}

fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let list = Some(joined(items, ", ")).filter(|it| !it.is_empty());
    list.unwrap_or_else(|| EMPTY.to_owned())
}

#[cfg(test)]
mod tests {
    use trellis_domain::{Endpoint, NodeSighting, NodeState, Origin};

    use super::*;

    fn sighting(name: &str, origin: Origin, url: &str) -> NodeSighting {
        let mut sighting = NodeSighting::new(name.parse().unwrap(), origin);
        sighting
            .endpoints
            .insert(Endpoint::new("http".parse().unwrap(), url).unwrap());
        sighting
    }

    #[test]
    fn the_table_has_aligned_columns() {
        let managed = || Origin::Managed {
            deployer: "local".into(),
        };
        let mut inventory = NodeInventory::default();
        inventory
            .merge([
                sighting("NODE_1", managed(), "http://127.0.0.1:4001"),
                sighting("NODE_10", managed(), "http://127.0.0.1:4010"),
                sighting(
                    "PUBLIC_1",
                    Origin::External {
                        listed_in: "a.feature:7".into(),
                    },
                    "http://10.1.2.3:80",
                ),
            ])
            .unwrap();
        let first = "NODE_1".parse().unwrap();
        inventory.started(&first, Some("pid 4711".into())).unwrap();
        inventory
            .set_state(&"NODE_10".parse().unwrap(), NodeState::Stopped)
            .unwrap();
        insta::assert_snapshot!(inventory_table(&inventory), @r"
        NODE      ORIGIN                  OWNERSHIP  STATE     ENDPOINTS                   INSTANCE
        NODE_1    managed (local)         owned      starting  http=http://127.0.0.1:4001  pid 4711
        NODE_10   managed (local)         owned      stopped   http=http://127.0.0.1:4010  -
        PUBLIC_1  external (a.feature:7)  borrowed   running   http=http://10.1.2.3        -
        ");
    }

    #[test]
    fn an_empty_inventory_is_shown_as_no_nodes() {
        assert_eq!(inventory_table(&NodeInventory::default()), "(no nodes)");
    }
}
