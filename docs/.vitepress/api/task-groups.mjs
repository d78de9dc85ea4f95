// What the index and the sidebar of each entry point list: the names that a user calls or implements,
// grouped by task. Every function, class and constant must be here. Other types are reached by links.

/** The title of each entry point's first group. */
export const START = 'Start here'

/**
 * The names in each group, separated by white space, by entry point.
 * @type {Record<string, Record<string, string>>}
 */
const groups = {
  quorate: {
    [START]: 'openStore connect Kv Store StoreOptions defineStore',
    'Use keys and values': 'KvClient KvTransaction jsonCodec textCodec keyParts',
    'Define a custom store': `KeyCommandContext KeyQueryContext CommandContext withTasks taskTypes
      TaskContext`,
    'Call a custom store': `connectStore PerKeyClient StoreClient EachClient ClientOf HostClientOf
      RemoteClientOf EachClientOf tracedClient`,
    'Authorize end users': 'AuthenticateEndUser AllowIndex',
    'Handle errors': 'QuorateError isQuorateError ApplicationError',
    'Administer and recover': 'RunningStore storeAdmin recoverStore recoveryReport',
  },
  kv: {
    [START]: 'createKv serveKv connect KvView',
    'Use keys and values': 'HostedKv KvClient KvTransaction KvWatch Lease Lock',
    'Encode keys and values': 'jsonCodec textCodec keyParts prefixEnd',
    'Handle limits': 'kvLimits isQuotaExceeded',
    'Administer and trace': 'KvAdmin KvAccess tracedStore',
    'Back up and recover': 'KvBackups inspectBackup recoverKv kvRecoveryReport',
  },
  'kv/engine': {
    [START]: 'engineStore KvEngine',
    'Implement an engine': 'applyTransaction foundKey prefixEnd',
  },
  log: {
    [START]: 'createLog Log',
    'Consume records': 'Consumer BatchHandler',
    'Serve remote clients': 'serveLog connectLog',
  },
  blobs: { [START]: 'createBlobs Blobs', 'Run on a host': 'startBlobs HostedBlobs' },

  raft: { [START]: 'raft RaftOptions' },
  'raft/recovery': { [START]: 'planQuorumLoss bestSurvivor' },
  'raft/trace': { [START]: 'ndjsonTracer' },
  paxos: {
    [START]: 'paxos PaxosOptions',
    'Agree on one value':
      'WriteOnceRegister AskAcceptor newAcceptor answer SynodAttempt compareBallots',
  },
  ring: {
    [START]: 'hashRing rendezvous shardTable rangeTable diff',
    'Look up owners': 'Placement HashRing ShardTable RangeTable',
    'Choose another algorithm': 'jump memento maglev multiProbe jumpBucket',
    'Balance load': 'boundedLoads loadTracker allocatedTokens randomTokens TokenAllocator',
    'Match Redis and memcached': 'redisSlots redisSlot hashTag redisSlotHash REDIS_SLOTS ketama',
    'Inspect a change': 'MovePlan diffKeys ringSvg',
    'Hash keys': 'KeyHash murmur3 xxh32 xxh64 xxh64Digest fnv1a crc16 md5Ketama',
    'Save and restore': `encodeRing decodeRing encodeTable decodeTable hashRingFrom shardTableFrom
      rangeTableFrom rendezvousFrom jumpFrom mementoFrom maglevFrom multiProbeFrom boundedLoadsFrom
      redisSlotsFrom ketamaFrom`,
  },

  'storage-fs': {
    [START]: 'fsStorage FsStorageOptions',
    'Inspect and repair': 'verifyStore dumpStore repairStore salvageStore',
  },
  'storage-fs/platform': { [START]: 'fsStorageOn', 'Implement a file system': 'Fs FsFile' },
  'storage-sqlite': { [START]: 'sqliteStorage', 'Choose a driver': 'sqliteDriver' },
  'storage-memory': { [START]: 'memoryStorage', 'Test restarts': 'memoryDisk MemoryDisk' },
  'storage-adapter': {
    [START]: 'backendStorage LogBackend',
    'Store snapshots': 'SnapshotStore SnapshotDraft',
  },
  'storage-adapter/files': { [START]: 'snapshotFiles' },
  'transport-ws': {
    [START]: 'webSockets WebSocketsOptions',
    'Connect clients': 'webSocketListener webSocketDialer bearerTokens',
  },
  'transport-ws/browser': { [START]: 'webSocketDialer' },
  'transport-memory': { [START]: 'memoryNetwork MemoryNetwork' },

  runtime: {
    [START]: 'createHost replicate Host',
    'Replicate a state': 'ReplicatedState GroupMethods ApplicationError',
    'Write a state machine': 'typedStateMachine TypedReplica jsonCodec',
    'Change the algorithm': 'switchable',
    'Export metrics': 'prometheusMetrics',
    'Recover from quorum loss': 'offlineGroups chooseSurvivor',
  },
  cluster: {
    [START]: 'defineStore createCluster hostStore',
    'Define a store': `KeyCommandContext KeyQueryContext ShardCommandContext ShardQueryContext
      IndexField Migration withTasks taskTypes TaskContext ApplicationError`,
    'Call a store': `PerKeyClient StoreClient EachClient ClientOf serveStores connectStore
      tracedClient`,
    'Serve end users': 'serveEndUsers AuthenticateEndUser AllowIndex',
    'Operate a cluster': 'operate fetchServer ClusterAdmin storeAdmin untilCaughtUp removeHost',
    'Recover from quorum loss': 'recoverCluster clusterRecoveryReport',
    'Add a service': `Cluster ShardKind ClusterService registerBackupSection BackupSection
      checkNotRestoring`,
  },
  'cluster/testing': { [START]: 'testStore TestControls' },
  core: {
    [START]: 'StateMachine HostStorage Transport ConsensusCore Partitioner',
    'Handle errors': 'QuorateError isQuorateError ErrorCode',
    'Replicate a state machine': 'Replica DurableStateMachine defaultLimits resolveLimits',
    'Write a storage': `LogStorage SnapshotWriter snapshotId entryCodec snapshotMetaCodec
      membershipCodec entryBytes entryKindByte entryKindOf systemCode`,
    'Write a transport': 'TransportHandlers ClientListener ClientDialer Connection storageFault',
    'Write a consensus core': `ConsensusFactory ConsensusRecovery Effects noEffects majority
      quorumIndex jointQuorumIndex voteOutcome jointVoteOutcome`,
    'Inspect a membership': 'membershipOf membersOf isMember isVoter sameMembers',
    'Log and measure': 'Logger Metrics Tracer silentLogger noMetrics noTracer',
    'Supply time and randomness': 'Clock systemClock Random createRandom',
    'Encode values': `Codec encode decode ByteWriter ByteReader encodeUtf8 decodeUtf8 equalBytes
      crc32c`,
    'Handle keys and IDs': 'flatKey flatPrefix isId checkId compareIds',
    'Assert and abort': 'assert defined AssertionError abortError onAbort offAbort',
  },
  'core/algorithm': { [START]: 'outbox Outbox', 'Limit proposals': 'hasRoom proposedBytes' },

  conformance: {
    [START]: `storageConformance transportConformance clientConformance partitionerConformance
      placementConformance kvConformance`,
    'Run single checks': `runStorageCheck storageChecks transportChecks clientChecks
      partitionerChecks placementChecks kvChecks`,
    'Test the suites': `brokenStorages brokenTransports brokenClients brokenPartitioners
      brokenPlacements brokenStores`,
  },
  'conformance/storage': {
    [START]: 'storageConformance StorageHarness',
    'Run single checks': 'runStorageCheck storageChecks',
    'Test the suite': 'brokenStorages',
  },
  'conformance/transport': {
    [START]: 'transportConformance TransportHarness clientConformance ClientHarness',
    'Run single checks': 'transportChecks clientChecks',
    'Test the suites': 'brokenTransports brokenClients',
  },
  'conformance/consensus': {
    [START]: 'consensusConformance ConsensusHarness',
    'Run single checks': 'runConsensusCheck consensusChecks',
    'Test the suite': 'brokenCores',
  },
  'conformance/partitioner': {
    [START]: 'partitionerConformance PartitionerSubject placementConformance PlacementSubject',
    'Run single checks': 'partitionerChecks placementChecks',
    'Test the suites': 'brokenPartitioners brokenPlacements',
  },
  'conformance/kv': {
    [START]: 'kvConformance KvHarness',
    'Run single checks': 'kvChecks',
    'Test the suite': 'brokenStores',
  },
  sim: {
    [START]: 'simulate sweep simCluster',
    'Supply a workload': 'Workload registerWorkload registerMap',
    'Inject faults': 'faultKinds guidedSweep crashFs',
    'Check invariants': 'Invariant hold InvariantViolation',
    'Explain a failure': 'failureReport failureKind minimise diagram spaceTime',
    'Test a consensus core': 'explore runTranscript CoreCluster steadyRandom',
    'Inspect a simulated group': 'ReplicaModel History Calls KeptState',
  },
  linearizability: {
    [START]: 'check checkText Operation',
    'Choose a model': `register casRegister kv kvTransactions counter set queue lock appendList
      modelByName`,
    'Write a model': 'Model NondeterministicModel keyed powerSet impossible undecided',
    'Check a long history': 'checkAsync createChecker',
    'Check other guarantees': 'checkSequential checkSessions checkListAppend',
    'Read and write histories': `operationsFromEvents readNdjson writeNdjson readEdnHistory
      readJepsenLog detectFormat HistoryError`,
    'Explain a violation': 'shrink renderHtml renderSvg',
  },

  cron: { [START]: 'runCoordinator' },
  keyv: { [START]: 'KeyvStore' },
  'kv-etcd': { [START]: 'connect' },
  'rate-limit': { [START]: 'rateLimitStore' },
  resp: { [START]: 'serveRedis' },
  session: { [START]: 'SessionStore' },
  'session/fastify': { [START]: 'SessionStore' },
}

/**
 * The groups of an entry point, in the order in which they are shown.
 * @param {string} entryPoint without the scope, such as `raft/trace`
 */
export function taskGroupsOf(entryPoint) {
  return Object.entries(groups[entryPoint] ?? {}).map(([title, names]) => ({
    title,
    names: names.split(/\s+/),
  }))
}
