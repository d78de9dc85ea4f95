// The host's side of the topic protocol: passes the requests of one remote client to the broker.
import { LINEAGE_RECORD, PROGRESS_RECORD, toJson } from '@quorate/cluster/internal'
import type { ServedCall, ServedClient, Session } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import { EMPTY, numbered, pack, packFailure, unnumbered } from '../wire/message.ts'
import { ATTEMPT_MS, HELLO_CALL, HINT_CALL, readRequest } from '../wire/requests.ts'
import type { Authorize } from './actions.ts'
import { OPERATIONS } from './actions.ts'
import type { Broker, RemoteClient } from './broker.ts'

/** A request in flight. */
export interface LogCall extends ServedCall {
  readonly id: number
  readonly request: Uint8Array
}

/** One topic client. A frame holds one request or one response. */
export class LogSession implements Session<LogCall> {
  readonly user: string | undefined
  readonly #broker: Broker
  readonly #client: ServedClient<LogCall>
  readonly #sender: RemoteClient
  #awaitsLineage = false

  constructor(broker: Broker, client: ServedClient<LogCall>, authorize: Authorize | undefined) {
    this.user = client.connection.userName ?? client.connection.identity
    this.#broker = broker
    this.#client = client
    this.#sender = {
      user: this.user,
      authorize,
      hint: (leader) => client.send(numbered(HINT_CALL, pack(leader))),
    }
  }

  onFrame(frame: Uint8Array): void {
    const message = unnumbered(frame)
    if (message === undefined)
      throw new QuorateError('MALFORMED', 'malformed frame: a request without a number')
    // The hello is an ordinary request for the endpoint, so the first request completes the handshake.
    if (!this.#client.isGreeted) this.#client.completeHandshake()
    const { head: id, body: request } = message
    if (id === HELLO_CALL || this.#awaitsLineage) this.#nameCluster()
    // Requests carry no timeout. A postponed read must fail well before its client takes this host for stalled.
    const untilMs = this.#broker.context.host.clock.now() + ATTEMPT_MS
    const call = { id, request, bytes: request.length, weight: 1, isPoll: false, untilMs }
    const refusal = this.#client.admit(call)
    if (refusal === undefined) this.#run(call)
    else this.#client.send(numbered(id, packFailure(refusal)))
  }

  progressFrame(): Uint8Array {
    return numbered(PROGRESS_RECORD, EMPTY)
  }

  rerun(call: LogCall): void {
    this.#run(call)
  }

  fail(call: LogCall, error: unknown): void {
    try {
      this.#client.send(numbered(call.id, packFailure(error)))
    } catch {
      // The details of an error from `authorize` may not be JSON.
      this.#client.end('a response could not be sent')
    }
    this.#client.release(call)
  }

  /** A host on an empty disk accepts clients before it knows its cluster. A log with fixed members has none. */
  #nameCluster(): void {
    const lineage = this.#broker.lineage?.()
    this.#awaitsLineage = lineage?.ids.length === 0
    if (lineage !== undefined) this.#client.send(numbered(LINEAGE_RECORD, toJson(lineage)))
  }

  #run(call: LogCall): void {
    this.#broker
      .answer(call.request, this.#sender)
      .then((response) => this.#succeed(call, response))
      .catch((error: unknown) => this.fail(call, error))
  }

  #succeed(call: LogCall, response: Uint8Array): void {
    if (this.#client.isBacklogged && isRead(call))
      return this.#client.postpone(call, response.length)
    this.#client.send(numbered(call.id, response))
    this.#client.release(call)
  }
}

function isRead({ request }: LogCall): boolean {
  const operation = OPERATIONS[readRequest(request).head.op]
  return operation === 'read' || operation === 'describe'
}
