// The metrics of a host, resolved once: replicas share these series, because a series for each of
// thousands of groups would be too expensive.
import type { Counter, Gauge, Histogram, Lane, Metrics, NodeId } from '@quorate/core'

/** Counts things by how they ended: `ok`, or an error's code in lower case. */
export interface OutcomeCounter {
  /** One has ended. */
  add(outcome: string): void
}

/** A gauge with a shared count, changed by increments. */
export interface Level {
  /** Changes the count. */
  add(change: number): void
}

/** The frames of one lane, in one direction. */
export interface LaneCounters {
  /** Counts a frame of this size. */
  add(bytes: number): void
}

/** The series of one host. */
export interface Meters {
  /** `quorate_proposals_total` by outcome. */
  readonly proposals: OutcomeCounter
  /** `quorate_calls_total` by outcome, of calls that this host makes. */
  readonly calls: OutcomeCounter
  /** `quorate_proposals_pending`. */
  readonly proposalsPending: Level
  /** `quorate_reads_pending`. */
  readonly readsPending: Level
  /** `quorate_replicas`. */
  readonly replicas: Level
  /** `quorate_replicas_leading`. */
  readonly leading: Level
  /** `quorate_host_slow`. */
  readonly slow: Gauge
  /** `quorate_host_stalled`. */
  readonly stalled: Gauge
  /** `quorate_leader_changes_total`. */
  readonly leaderChanges: Counter
  /** `quorate_commit_to_apply_seconds`. */
  readonly applySeconds: Histogram
  /** `quorate_apply_batch_entries`. */
  readonly applyEntries: Histogram
  /** `quorate_snapshot_bytes_total` with `direction="taken"`. */
  readonly snapshotBytesTaken: Counter
  /** `quorate_snapshot_bytes_total` with `direction="fetched"`. */
  readonly snapshotBytesFetched: Counter
  /** `quorate_snapshot_seconds` with `direction="taken"`. */
  readonly snapshotSecondsTaken: Histogram
  /** `quorate_snapshot_seconds` with `direction="fetched"`. */
  readonly snapshotSecondsFetched: Histogram
  /** `quorate_loop_stall_seconds`: how late timers fired. */
  readonly stallSeconds: Histogram
  /** `quorate_frames_sent_total` and `quorate_frame_bytes_sent_total` by lane. */
  readonly sent: Readonly<Record<Lane, LaneCounters>>
  /** `quorate_frames_received_total` and `quorate_frame_bytes_received_total`. */
  readonly received: LaneCounters
  /** `quorate_frames_malformed_total`. */
  readonly malformed: Counter
  /** `quorate_messages_stray_total`. */
  readonly strays: Counter
}

/** Resolves the series of a host. */
export function createMeters(metrics: Metrics, host: NodeId): Meters {
  const labels = { host }
  const count = (name: string, help: string, more: Record<string, string> = {}): Counter =>
    metrics.counter(name, help, { ...labels, ...more })
  const distribution = (name: string, help: string, more: Record<string, string> = {}): Histogram =>
    metrics.histogram(name, help, { ...labels, ...more })
  const level = (name: string, help: string): Level =>
    createLevel(metrics.gauge(name, help, labels))
  const sentOn = (lane: Lane): LaneCounters =>
    laneCounters(
      count('quorate_frames_sent_total', 'Frames sent by lane', { lane }),
      count('quorate_frame_bytes_sent_total', 'Bytes of frames sent by lane', { lane }),
    )
  const snapshots = [
    'quorate_snapshot_bytes_total',
    'Snapshot bytes by direction: taken or fetched',
  ] as const
  const duration = (direction: string): Histogram =>
    distribution('quorate_snapshot_seconds', 'Snapshot duration by direction', { direction })
  return {
    proposals: byOutcome((outcome) =>
      count('quorate_proposals_total', 'Proposals by outcome', { outcome }),
    ),
    calls: byOutcome((outcome) =>
      count('quorate_calls_total', 'Calls to other hosts by outcome', { outcome }),
    ),
    proposalsPending: level('quorate_proposals_pending', 'Proposals without an outcome yet'),
    readsPending: level('quorate_reads_pending', 'Read barriers not passed yet'),
    replicas: level('quorate_replicas', 'Replicas that run'),
    leading: level('quorate_replicas_leading', 'Replicas that lead their group'),
    slow: metrics.gauge(
      'quorate_host_slow',
      '1 while the disk is much slower than those of its peers, or snapshots fail',
      labels,
    ),
    stalled: metrics.gauge(
      'quorate_host_stalled',
      '1 while disk writes or applies do not complete',
      labels,
    ),
    leaderChanges: count('quorate_leader_changes_total', 'Changes of leader seen by replicas'),
    applySeconds: distribution(
      'quorate_commit_to_apply_seconds',
      'Time from the commit of entries until they are applied',
    ),
    applyEntries: distribution('quorate_apply_batch_entries', 'Entries applied at once'),
    snapshotBytesTaken: count(...snapshots, { direction: 'taken' }),
    snapshotBytesFetched: count(...snapshots, { direction: 'fetched' }),
    snapshotSecondsTaken: duration('taken'),
    snapshotSecondsFetched: duration('fetched'),
    stallSeconds: distribution(
      'quorate_loop_stall_seconds',
      'Delay of timers caused by a busy event loop',
    ),
    sent: { fast: sentOn('fast'), bulk: sentOn('bulk') },
    received: laneCounters(
      count('quorate_frames_received_total', 'Frames received'),
      count('quorate_frame_bytes_received_total', 'Bytes of frames received'),
    ),
    malformed: count('quorate_frames_malformed_total', 'Frames that could not be read'),
    strays: count(
      'quorate_messages_stray_total',
      'Messages for groups that this host does not have',
    ),
  }
}

function byOutcome(make: (outcome: string) => Counter): OutcomeCounter {
  // There from the start, so that a rate sees the first one too.
  const counters = new Map([['ok', make('ok')]])
  return {
    add(outcome) {
      let counter = counters.get(outcome)
      // This host has a fixed list of codes, but a peer may send an unknown one.
      if (counter === undefined) {
        counter = make(counters.size < 64 ? outcome : 'other')
        if (counters.size < 64) counters.set(outcome, counter)
      }
      counter.add()
    },
  }
}

function createLevel(gauge: Gauge): Level {
  let value = 0
  return {
    add(change) {
      value += change
      gauge.set(value)
    },
  }
}

function laneCounters(frames: Counter, bytes: Counter): LaneCounters {
  return {
    add(size) {
      frames.add()
      bytes.add(size)
    },
  }
}
