//! Other words for those of phrases.

/// A pattern, and the term of the phrases for it. These are replaced first, in this order.
pub(super) const TERMS: &[(&str, &str)] = &[
    ("primary|master|coordinator", "leader"),
    ("(?:is|becomes) the leader", "leader"),
    (
        "(?:a|the|one) (?:replica|standby|secondary|follower)",
        "a follower",
    ),
    (
        "(?:replicas?|standbys?|secondaries|servers?|instances?|brokers?|machines?)",
        "nodes",
    ),
    (
        "the (?:old |former |current )?leader|a follower|a random node",
        "{node}",
    ),
    ("at any time|at all times", "always"),
    ("(?:the )?(?:whole|entire) cluster", "all nodes"),
    (
        "from the (?:others?|rest)(?: nodes| of the cluster)?",
        "isolate",
    ),
    ("back (?:online|up)", "back"),
    ("one (?:by one|at a time)", "rolling"),
    ("(?:exactly|at most|only|more than) once", "twice"),
    ("at least once", "lost"),
    (
        "(?:powers?|turns?|switch(?:es)?) off|pull the plug",
        "power",
    ),
    ("split[ -]brain", "netsplit"),
    // An anomaly leads to the claim that forbids it.
    (
        "(?:no )?(?:stale (?:reads?|values?)|double swaps?|phantom values?)|reads? (?:is|are) (?:never |not )?stale",
        "history linearizable",
    ),
    (
        "(?:no )?(?:(?:write|read) (?:skew|cycles?)|lost updates?|long forks?|(?:dirty|aborted|phantom|(?:non-?)?repeatable) reads?|partial transactions?|g[012][abc]?(?:-item)?)",
        "transactions serializable",
    ),
    (
        "(?:no )?(?:(?:skipped|reordered|vanished) messages?|diverging offsets)|(?:no )?messages? (?:is|are) (?:skipped|reordered)|(?:in|out of) order",
        "logs consistent",
    ),
    (
        "snapshot isolat(?:ion|ed)|read committed",
        "transactions serializable",
    ),
];

/// Words of phrases, and those that people use for them. They apply to each phrase that has all of the former.
pub(super) const SYNONYMS: &[(&str, &str)] = &[
    (
        "cluster {count} nodes",
        "launch boot create deploy spin running healthy fresh up started",
    ),
    ("start", "launch boot bring spawn rejoin back revive return"),
    (
        "stop",
        "shut shutdown down halt terminate sigterm gracefully offline",
    ),
    (
        "kill",
        "crash sigkill terminate destroy die hard force abruptly",
    ),
    (
        "pause",
        "freeze frozen suspend hang stall sigstop unresponsive",
    ),
    ("resume", "unfreeze unpause thaw continue wake sigcont"),
    ("restart", "reboot bounce cycle"),
    ("one after other", "rolling"),
    ("restart {node_kind}", "upgrade downgrade version"),
    ("{node} running", "up alive healthy ready online"),
    ("stopped", "dead"),
    ("ends itself", "crash exit die"),
    ("cluster runs {duration}", "wait sleep idle pass elapse"),
    (
        "every node answers",
        "wait cluster recover healthy available respond reachable stable stabilize settle",
    ),
    (
        "partition",
        "split netsplit divide separate minority majority",
    ),
    (
        "isolate",
        "disconnect partition split unplug offline off network unreachable",
    ),
    (
        "cut link",
        "block disconnect partition asymmetric sever traffic connection way reach",
    ),
    ("heal", "repair restore fix reconnect"),
    (
        "heal network",
        "partition connectivity recover end lift remove undo",
    ),
    ("links", "network between traffic"),
    ("delay", "latency lag slow add inject introduce"),
    ("lose packets", "drop loss lossy flaky"),
    ("carry most", "bandwidth throttle limit throughput"),
    ("disk", "storage volume drive"),
    ("fill disk", "full space enospc out run"),
    ("room disk", "free space"),
    ("cut power", "outage blackout lose loss failure fail fsync"),
    ("disk sync", "fsync io"),
    ("disk takes", "slow latency"),
    ("disk fails", "error eio"),
    ("flip bit", "corrupt corruption damage bitrot data file"),
    ("bytes off newest", "truncate torn corrupt file wal"),
    ("wipe", "erase delete clear lose directory folder disk"),
    ("clock {duration}", "skew drift time jump move shift set"),
    ("ahead", "forward advance fast"),
    ("behind", "back backward"),
    ("inject random", "chaos nemesis monkey fuzz randomly"),
    ("snapshot", "backup checkpoint"),
    ("create", "take save"),
    ("voters", "member membership cluster"),
    ("add", "join new"),
    ("remove", "leave decommission evict"),
    ("vote", "member membership quorum"),
    ("agree leader", "elect election exactly one single"),
    (
        "another leader",
        "new elect election failover promoted over takes different",
    ),
    ("caught up", "catch sync synced replicated lag"),
    ("least blocks", "height reach"),
    ("converged", "catch sync tip chain head same"),
    ("agree {value}", "same equal identical converge all"),
    ("every", "all each"),
    ("all", "every each"),
    ("write", "put set store insert"),
    ("key", "record row entry"),
    ("key reads", "fetch value return"),
    ("acknowledged", "committed confirmed acked"),
    (
        "write lost",
        "data durable durability loss message transaction job nothing survive missing present readable dropped",
    ),
    (
        "every node acknowledged write",
        "same identical data state replicated converge consistent",
    ),
    ("refused", "rejected fail"),
    ("accepted", "succeed writable"),
    (
        "linearizable",
        "consistent consistency linearizability strongly atomic operation",
    ),
    ("clients", "worker thread user"),
    (
        "clients keep",
        "concurrent parallel workload background start",
    ),
    (
        "sending polling",
        "producer consumer produce publish consume subscribe message topic stream",
    ),
    (
        "enqueuing",
        "producer consumer produce consume push pop job message",
    ),
    ("logs consistent", "message offset order gap delivered"),
    ("doubled", "duplicate twice delivered redelivered"),
    ("run {string}", "execute exec command shell script"),
    ("send {request}", "call request http curl post"),
    ("expecting", "status code"),
    ("answer", "response reply output body result"),
    ("logged", "contains print output"),
    (
        "keep sending {request}",
        "load traffic generate requests per rps",
    ),
    ("slowest", "latency percentile p below under fast"),
    ("{amount} LGO", "balance funds"),
    ("record", "remember save capture"),
    ("now", "always invariant never"),
    ("config override", "configure configuration setting option"),
    // The values of parameters.
    (
        "{isolation}",
        "serializable serializability serialisable strictly strict isolation history",
    ),
    ("{faults}", "faults failures"),
    ("{outcome}", "torn reordered"),
    ("{point}", "before after rename"),
];
