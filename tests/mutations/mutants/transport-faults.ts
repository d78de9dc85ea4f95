// Faults of the transport that users met: bounds that ended too early, a question that was asked once,
// and settings that were taken without a look at them.
import type { Mutant } from '../src/mutant.ts'

const ws = 'packages/transport-ws/src'
const strangers = 'packages/transport-ws/test/strangers.test.ts'
const client = 'packages/transport-ws/test/client.test.ts'
const tls = 'packages/transport-ws/test/tls.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'transport-faults-secret-shared',
    file: 'packages/transport-ws/src/secret.ts',
    find: 'new Uint8Array(each)',
    replace: 'each.slice()',
    breaks: 'A caller may clear the Buffer that held its secret.',
    killedBy: ['packages/transport-ws/test/handshake.test.ts'],
  },
  {
    id: 'transport-faults-accept-ends-process',
    file: 'packages/transport-ws/src/listening.ts',
    find: "server.on('error', (error) => this.#context.onRejected",
    replace: "server.off('error', (error) => this.#context.onRejected",
    breaks: 'A connection that the system cannot accept does not end the process.',
    killedBy: [{ file: 'packages/transport-ws/test/transport.test.ts', name: 'cannot accept' }],
  },
  {
    id: 'transport-faults-answer-behind-data',
    file: `${ws}/liveness.ts`,
    find: 'this.#answered || mayFollow',
    replace: 'this.#answered',
    breaks: 'Hosts that both send much over a slow line stay connected.',
    killedBy: [
      { file: 'packages/transport-ws/test/liveness.test.ts', name: 'answers wait behind' },
    ],
  },
  {
    id: 'transport-faults-refused-without-bounds',
    file: `${ws}/negotiation.ts`,
    find: "    if ('peer' in verdict) lift()\n",
    replace: '    lift()\n',
    breaks: 'A peer whose handshake was refused stays within the bounds of a handshake.',
    killedBy: [
      { file: strangers, name: 'may not send more than a handshake has' },
      { file: strangers, name: 'may not stay longer than a handshake takes' },
    ],
    hangs: true,
  },
  {
    id: 'transport-faults-room-asked-once',
    file: `${ws}/browser-dialer.ts`,
    find: 'if (written()) ask(written)',
    replace: 'written()',
    breaks: 'A page sends all that waits, however slow its line is.',
    killedBy: [{ file: client, name: 'has all of it sent' }],
  },
  {
    id: 'transport-faults-full-socket-unwatched',
    file: `${ws}/client-connection.ts`,
    find: 'return waits || this.#socket.bufferedAmount >= SOCKET_BYTES_MAX',
    replace: 'return waits',
    breaks: 'A page sends a frame that comes while its socket is full, without a further one.',
    killedBy: [{ file: client, name: 'still full of an earlier one' }],
  },
  {
    id: 'transport-faults-certificates-unread',
    file: `${ws}/transport.ts`,
    find: '      if (this.#listening === undefined) checkUsable(tls)\n      else',
    replace: '      if (this.#listening !== undefined)',
    breaks: 'A reload refuses certificates that cannot be used, also on a host that only dials.',
    killedBy: [{ file: tls, name: 'are refused by a reload of a host that only dials' }],
  },
  {
    id: 'transport-faults-slow-line-is-silence',
    file: `${ws}/paced-sender.ts`,
    find: '    this.#ws.ping()\n',
    replace: '',
    breaks: 'A peer that reads all the time stays connected, however slow its line is.',
    killedBy: [
      { file: 'packages/transport-ws/test/liveness.test.ts', name: 'reaches a host' },
      { file: 'packages/transport-ws/test/liveness.test.ts', name: 'reaches a client' },
    ],
  },
  {
    id: 'transport-faults-hosts-told-once',
    file: 'packages/quorate/src/server/host-directory.ts',
    find: 'this.#retry = host.clock.setTimer(RETRY_MS, () => this.#later(() => this.#agree()))',
    replace: '',
    breaks: 'Hosts exchange who belongs to the cluster until all agree.',
    killedBy: ['packages/quorate/test/host-directory.test.ts'],
  },
  {
    id: 'transport-faults-clients-unbounded-together',
    file: `${ws}/waiting-budget.ts`,
    find: 'while (this.#bytes > this.#bytesMax)',
    replace: 'while (this.#bytes < 0)',
    breaks: 'What all clients hold together is bounded.',
    killedBy: [{ file: strangers, name: 'answers that are not read count too' }],
  },
  {
    id: 'transport-faults-answers-not-heard',
    file: `${ws}/liveness.ts`,
    find: ' && !reads',
    replace: '',
    breaks: 'A peer that reads a message of many pieces stays connected, however slow its line is.',
    killedBy: [
      { file: 'packages/transport-ws/test/liveness.test.ts', name: 'reaches a host' },
      { file: 'packages/transport-ws/test/liveness.test.ts', name: 'reaches a client' },
    ],
  },
  {
    id: 'transport-faults-stream-taken-for-socket',
    file: `${ws}/listening.ts`,
    find: '!(stream instanceof Socket)',
    replace: '!(stream instanceof Socket) && !stream',
    breaks: 'A stranger cannot end the process with an upgrade that has a body.',
    killedBy: [{ file: strangers, name: 'an upgrade with a body is refused' }],
  },
  {
    id: 'transport-faults-reset-unheard',
    file: `${ws}/listening.ts`,
    find: "would end the process.\n    stream.on('error', () => {})\n",
    replace: 'would end the process.\n',
    breaks: 'A stranger cannot end the process with a reset on a server that others use too.',
    killedBy: [{ file: strangers, name: 'may reset its connection' }],
  },
  {
    id: 'transport-faults-chunks-cost-nothing',
    file: `${ws}/partial-message.ts`,
    find: 'const CHUNK_COST = 512',
    replace: 'const CHUNK_COST = 0',
    breaks: 'What clients hold in memory is bounded, however small their chunks are.',
    killedBy: [{ file: strangers, name: 'in tiny chunks' }],
  },
  {
    id: 'transport-faults-queue-size-unchecked',
    file: `${ws}/client-listener.ts`,
    find: "positive('queueBytesMax', options.queueBytesMax, 8_388_608)",
    replace: 'options.queueBytesMax ?? 8_388_608',
    breaks: 'An invalid option of a listener is refused before its first client.',
    killedBy: [
      { file: 'packages/transport-ws/test/options.test.ts', name: 'before a client comes' },
    ],
  },
  {
    id: 'transport-faults-evicted-counted-again',
    file: 'packages/transport-ws/src/client-socket.ts',
    find: 'isEvicted = true',
    replace: 'isEvicted = false',
    breaks: 'A client that is disconnected for its memory disconnects no other one.',
    killedBy: [
      { file: 'packages/transport-ws/test/writing.test.ts', name: 'while its socket closes' },
    ],
  },
  {
    id: 'transport-faults-connected-storage-forgotten',
    file: `${ws}/transport.ts`,
    find: 'if (url === undefined || link?.channel === undefined) this.#memories',
    replace: 'if (true) this.#memories',
    breaks:
      'A host that loses its disk is refused, also if its address was set while it was connected.',
    killedBy: [
      { file: 'packages/transport-ws/test/identity.test.ts', name: 'while it is connected' },
    ],
  },
  {
    id: 'transport-faults-empty-certificates-taken',
    file: `${ws}/transport.ts`,
    find: 'checkComplete(this.#options.tls ?? {}, tls)',
    replace: 'checkComplete({}, tls)',
    breaks: 'A reload refuses an authority, a certificate or a key that is empty or cut off.',
    killedBy: [{ file: tls, name: 'also where Node takes them' }],
  },
  {
    id: 'transport-faults-dead-connection-keeps-storage',
    file: `${ws}/transport.ts`,
    find: 'this.#namedAt.get(channel) === channel.bytesRead',
    replace: 'false',
    breaks: 'A host that is named anew while its connection is half open may have another disk.',
    killedBy: [
      { file: 'packages/transport-ws/test/identity.test.ts', name: 'its dead connection stands' },
    ],
  },
  {
    id: 'transport-faults-successor-storage-forgotten',
    file: `${ws}/transport.ts`,
    find: 'if (wasDead && link?.channel === channel)',
    replace: 'if (wasDead)',
    breaks: 'The storage of a connection that replaces a half open one is remembered.',
    killedBy: [
      { file: 'packages/transport-ws/test/identity.test.ts', name: 'replaces its dead connection' },
    ],
  },
  {
    id: 'transport-faults-empty-authority-in-list-taken',
    file: `${ws}/usable-certificates.ts`,
    find: 'texts.every(isWhole)',
    replace: 'isWhole(texts.join())',
    breaks: 'A reload refuses a list of authorities of which one is empty.',
    killedBy: [{ file: tls, name: 'one empty file among authorities' }],
  },
  {
    id: 'transport-faults-port-as-text-ignored',
    file: 'packages/transport-ws/src/options.ts',
    find: " || typeof listen === 'string'",
    replace: '',
    breaks: 'A port that is given as text is replaced by a random one.',
    killedBy: [
      { file: 'packages/transport-ws/test/options.test.ts', name: 'a text that is no port' },
    ],
  },
  {
    id: 'transport-faults-hosts-in-capitals',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: 'name.toLowerCase()',
    replace: 'name',
    breaks: 'Pages are refused under a name that is configured with a capital letter.',
    killedBy: [
      { file: 'packages/transport-ws/test/options.test.ts', name: 'answers a page under the name' },
    ],
  },
  {
    id: 'transport-faults-origin-as-text-matches-parts',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: '[options.origins ?? []].flat()',
    replace: 'options.origins ?? []',
    breaks: 'A page is accepted whose origin is a part of the one that is given as text.',
    killedBy: [
      { file: 'packages/transport-ws/test/options.test.ts', name: 'answers a page under the name' },
    ],
  },
  {
    id: 'transport-faults-unset-host-stops-start',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: "typeof name === 'string'",
    replace: 'true',
    breaks: 'A listener does not start with a host name from a variable that is not set.',
    killedBy: [
      { file: 'packages/transport-ws/test/options.test.ts', name: 'answers a page under the name' },
    ],
  },
  {
    id: 'transport-faults-misspelt-port',
    file: 'packages/transport-ws/src/options.ts',
    find: 'rejectUnknownOptions(listen, ',
    replace: 'rejectUnknownOptions({}, ',
    breaks: 'A host with a misspelt port listens on one that the system chooses.',
    killedBy: [{ file: 'packages/transport-ws/test/options.test.ts', name: 'within listen' }],
  },
]
