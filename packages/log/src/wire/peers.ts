// Requests from one host of a log to the same log on another host.
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { pack, unpackReply } from './message.ts'
import type { Op, Replies, Requests } from './requests.ts'
import { ATTEMPT_MS } from './requests.ts'

export class Peers {
  readonly service: string
  readonly #host: Host

  constructor(host: Host, name: string) {
    this.#host = host
    this.service = `quorate-log-${name}`
  }

  /** Makes one attempt. */
  async ask<O extends Op>(
    to: NodeId,
    op: O,
    fields: Requests[O],
    timeoutMs: number = ATTEMPT_MS,
  ): Promise<Replies[O]> {
    const reply = await this.#host.call(to, this.service, pack({ op, ...fields }), { timeoutMs })
    return unpackReply<Replies[O]>(reply).head
  }
}
