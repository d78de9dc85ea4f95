// The faults that hosts have at a time. Most of them cannot be seen in the state of a store.
import type { NodeId } from '@quorate/core'
import type { FaultName } from './commands.ts'
import { FAULT_MS } from './commands.ts'

/** The word for each fault that lasts, and for how long. A host has one fault of each part at a time. */
const LASTING: Partial<Record<FaultName, { part: string; text: string; forMs: number }>> = {
  pause: { part: 'process', text: 'paused', forMs: FAULT_MS },
  'slow-disk': { part: 'speed', text: 'slow disk', forMs: FAULT_MS },
  'full-disk': { part: 'space', text: 'full disk', forMs: FAULT_MS },
  'clock-jump': { part: 'date', text: 'wrong date', forMs: Infinity },
  'fast-clock': { part: 'rate', text: 'fast clock', forMs: Infinity },
  'slow-clock': { part: 'rate', text: 'slow clock', forMs: Infinity },
  'normal-clock': { part: 'rate', text: '', forMs: 0 },
}

/** The faults of all hosts. */
export class Ailments {
  readonly #hosts = new Map<NodeId, Map<string, { text: string; untilMs: number }>>()

  /** The faults of a host, in words. */
  of(host: NodeId, nowMs: number): readonly string[] {
    const all = [...(this.#hosts.get(host)?.values() ?? [])]
    return all.filter(({ untilMs }) => untilMs > nowMs).map(({ text }) => text)
  }

  /** Whether a fault that ends by itself is in force. A second one would end with the first. */
  isRunning(host: NodeId, name: FaultName, nowMs: number): boolean {
    const { text = '', forMs } = LASTING[name] ?? {}
    return forMs === FAULT_MS && this.of(host, nowMs).includes(text)
  }

  add(host: NodeId, name: FaultName, nowMs: number): void {
    const fault = LASTING[name]
    if (fault === undefined) return
    const own = this.#hosts.get(host) ?? new Map()
    this.#hosts.set(host, own.set(fault.part, { text: fault.text, untilMs: nowMs + fault.forMs }))
  }

  /** The process of a host has ended; its disk and clock stay as they are. */
  ended(host: NodeId): void {
    this.#hosts.get(host)?.delete('process')
  }
}
