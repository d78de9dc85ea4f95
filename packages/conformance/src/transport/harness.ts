// The interfaces to the transport under test and to the test runner. They are independent, so any
// test framework and any transport fit together.
import type { NodeId, Transport, TransportSupports } from '@quorate/core'

/** The hosts of one check. */
export interface TransportHosts {
  /**
   * Creates an unstarted transport for a host, with all other hosts of the check as peers.
   *
   * The suite requests a second transport for the same host only after it has closed the first, to
   * simulate a restart.
   */
  transport(host: NodeId): Transport
  /** Returns a host's address, as passed to `setPeer`. */
  address(host: NodeId): string
  /** Releases other resources: servers, temporary files. */
  close(): Promise<void>
}

/** Creates the transports that a check needs. */
export interface TransportHarness {
  /** Creates hosts that can reach only each other. */
  create(hosts: readonly NodeId[]): Promise<TransportHosts>
  /**
   * Timeout for each expected event, in milliseconds.
   *
   * A transport without delays can use a shorter timeout.
   *
   * @defaultValue 10,000
   */
  readonly patienceMs?: number | undefined
}

/** A check that every transport must pass. */
export interface TransportCheck {
  /** Test name, which states the requirement. */
  readonly name: string
  /** Capability that the check requires. */
  readonly needs?: Exclude<keyof TransportSupports, 'gonePeers'> | undefined
  /** Runs the check, and rejects with an explanation if it fails. */
  run(harness: TransportHarness): Promise<void>
}
