import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'callbacks-result-of-any-type',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: '!isBytes(result)',
    replace: 'false',
    breaks:
      'A handler without a result causes an unhandled rejection, and its caller gets bytes of another call.',
    killedBy: [
      { file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a handler that returns' },
    ],
  },
  {
    id: 'callbacks-request-of-any-type',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: '!isBytes(request)',
    replace: 'false',
    breaks: 'A text as a request arrives as zeros.',
    killedBy: [{ file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a request of' }],
  },
  {
    id: 'callbacks-command-of-any-type',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'if (!isBytes(command))',
    replace: 'if (false)',
    breaks: 'A text as a command is committed as zeros.',
    killedBy: [
      { file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a text is refused' },
    ],
  },
  {
    id: 'callbacks-part-of-a-record',
    file: 'packages/runtime/src/rpc/outbox.ts',
    find: 'writer.finish().subarray(0, start)',
    replace: 'writer.finish()',
    breaks: 'A record that cannot be written damages the rest of its frame.',
    killedBy: [
      { file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a call without a service' },
    ],
  },
  {
    id: 'callbacks-logger-throws',
    file: 'packages/core/src/observability.ts',
    find: '} catch {\n',
    replace: '} catch (error) {\n        if (error !== undefined) throw error\n',
    breaks: 'A logger on a full disk ends the process, or its replica never writes again.',
    killedBy: [
      { file: 'packages/runtime/test/host/failing-logger.test.ts', name: 'a replica outlasts' },
    ],
  },
  {
    id: 'callbacks-chunk-after-close',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'closed = true',
    replace: 'closed = false',
    breaks: 'A chunk that is read during close leaves a timer and an open file.',
    killedBy: [
      { file: 'packages/runtime/test/host/late-ends.test.ts', name: 'a chunk that is read' },
    ],
  },
  {
    id: 'callbacks-service-ended-twice',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: 'this.#services.get(service) === served',
    replace: 'true',
    breaks: 'The second end of a service removes its next handler.',
    killedBy: [{ file: 'packages/runtime/test/host/late-ends.test.ts', name: 'ended twice' }],
  },
  {
    id: 'callbacks-identify-throws',
    file: 'packages/transport-ws/src/tls.ts',
    find: '    return false\n',
    replace: "    throw new TypeError('identify')\n",
    breaks: 'A certificate that `identify` does not expect ends the process.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/callbacks.test.ts',
        name: 'identify callback of the dialer',
      },
    ],
  },
  {
    id: 'callbacks-null-is-an-identity',
    file: 'packages/transport-ws/src/listening.ts',
    find: "!identity && identity !== ''",
    replace: 'identity === undefined',
    breaks: 'A client is accepted although `authenticate` returned null or false.',
    killedBy: [
      { file: 'packages/transport-ws/test/callbacks.test.ts', name: 'authenticate returns' },
    ],
  },
  {
    id: 'callbacks-rejection-without-message',
    file: 'packages/transport-ws/src/listening.ts',
    find: "error instanceof Error ? error.message : 'authenticate failed'",
    replace: '(error as Error).message',
    breaks: 'An `authenticate` that rejects without an error ends the process.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/callbacks.test.ts',
        name: 'authenticate rejects without a reason',
      },
    ],
  },
  {
    id: 'callbacks-transport-checks-after-close',
    file: 'packages/transport-ws/src/transport.ts',
    find: 'this.#scheduleChecks()\n      for (const channel of this.#channels.keys()) channel.check()',
    replace:
      'for (const channel of this.#channels.keys()) channel.check()\n      this.#scheduleChecks()',
    breaks: 'A transport that is closed during a check keeps its timer for good.',
    killedBy: [
      { file: 'packages/transport-ws/test/callbacks.test.ts', name: 'a transport that is closed' },
    ],
  },
  {
    id: 'callbacks-listener-checks-after-close',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: 'this.#scheduleChecks()\n      for (const each of this.#connections) each.check()',
    replace: 'for (const each of this.#connections) each.check()\n      this.#scheduleChecks()',
    breaks: 'A listener that is closed during a check keeps its timer for good.',
    killedBy: [
      { file: 'packages/transport-ws/test/callbacks.test.ts', name: 'a listener that is closed' },
    ],
  },
]
