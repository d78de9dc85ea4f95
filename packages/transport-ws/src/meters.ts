// The metrics of the transport between hosts. Each metric is looked up in the registry once, at
// startup, so that sending or receiving a message needs no lookup.
import type { Counter, Gauge, Metrics } from '@quorate/core'

/** The counters and gauges of one transport. */
export interface Meters {
  readonly sentBytes: Counter
  readonly receivedBytes: Counter
  readonly droppedFrames: Counter
  readonly connections: Gauge
  readonly refusedHandshakes: Counter
  readonly rejectedSockets: Counter
}

export function meters(metrics: Metrics): Meters {
  return {
    sentBytes: metrics.counter('quorate_transport_sent_bytes_total', 'Bytes sent to peers'),
    receivedBytes: metrics.counter(
      'quorate_transport_received_bytes_total',
      'Bytes of messages received from peers',
    ),
    droppedFrames: metrics.counter(
      'quorate_transport_dropped_frames_total',
      'Frames refused because there was no connection or its queue was full',
    ),
    connections: metrics.gauge('quorate_transport_connections', 'Established connections to peers'),
    refusedHandshakes: metrics.counter(
      'quorate_transport_refused_handshakes_total',
      'Handshakes that ended without a connection',
    ),
    rejectedSockets: metrics.counter(
      'quorate_transport_rejected_sockets_total',
      'Sockets rejected before a handshake: too many, too slow, or not allowed',
    ),
  }
}
