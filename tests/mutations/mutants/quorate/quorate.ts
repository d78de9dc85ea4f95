// Bugs in the server of the command: settings, access and the HTTP side.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/quorate/src'
const http = 'packages/quorate/test/server/http'

export const mutants: readonly Mutant[] = [
  {
    id: 'quorate-repeated-join-refused',
    file: `${src}/membership/host-directory.ts`,
    find: 'if (id === host.id || (known.peer',
    replace: 'if (fresh || id === host.id || (known.peer',
    breaks:
      'A host whose first request to join got no answer is refused as one that has lost its data.',
    killedBy: ['packages/quorate/test/membership/host-directory.test.ts'],
  },
  {
    id: 'quorate-half-is-a-quorum',
    file: `${src}/membership/availability.ts`,
    find: 'length * 2 >= votersOf',
    replace: 'length * 2 > votersOf',
    breaks: 'A shard of which half the voters answer is reported as unavailable.',
    killedBy: [
      { file: 'packages/quorate/test/cli/cluster.test.ts', name: 'majority of its voters' },
    ],
  },
  {
    id: 'quorate-file-over-environment',
    file: `${src}/config/resolve.ts`,
    find: "if (text !== undefined && text.trim() !== '') {",
    replace: "if (text !== undefined && text.trim() !== '' && !values.has(setting.key)) {",
    breaks: 'The file counts more than the environment.',
    killedBy: ['packages/quorate/test/config/config.test.ts'],
  },
  {
    id: 'quorate-body-length-unchecked',
    file: `${src}/server/http/body.ts`,
    find: 'if (length > bytesMax)',
    replace: 'if (length < 0)',
    breaks: 'A body that says that it is too long is received before it is refused.',
    killedBy: [{ file: `${http}/guards.test.ts`, name: 'by its length alone' }],
    hangs: true,
  },
  {
    id: 'quorate-page-of-another-site',
    file: `${src}/server/http/origin.ts`,
    find: 'if (origin === undefined ||',
    replace: "if (origin !== 'null' ||",
    breaks: 'A page of another site writes through the HTTP API (CSRF).',
    killedBy: [{ file: `${http}/guards.test.ts`, name: 'a page of another site' }],
  },
  {
    id: 'quorate-name-of-another-site',
    file: `${src}/server/http/origin.ts`,
    find: 'if (!secure && !isKnown(host, names)) {',
    replace: "if (!secure && host === '') {",
    breaks: 'A site that makes its name mean this host reads the store (DNS rebinding).',
    killedBy: [{ file: `${http}/guards.test.ts`, name: 'a page of another site' }],
  },
  {
    id: 'quorate-form-of-another-site',
    file: `${src}/server/http/body.ts`,
    find: "if (!/^application\\/json\\s*(?:;|$)/i.test(request.headers['content-type'] ?? '')) {",
    replace: "if (request.headers['content-type'] === '') {",
    breaks: 'A form, which a browser sends to any site without asking, writes as JSON does.',
    killedBy: [{ file: `${http}/api.test.ts`, name: 'is refused' }],
  },
  {
    id: 'quorate-page-without-next',
    file: `${src}/server/http/scan.ts`,
    find: 'limit: limit + 1',
    replace: 'limit',
    breaks: 'A list over HTTP ends after its first page.',
    killedBy: [{ file: `${http}/api.test.ts`, name: 'a scan' }],
  },
  {
    id: 'quorate-kill-another-host',
    file: `${src}/dev/supervisor/local-cluster.ts`,
    find: 'const child = children.get(id)',
    replace: 'const child = children.get(id) && [...children.values()].at(-1)',
    breaks: 'A command that ends one host of the demo ends another.',
    killedBy: [
      { file: 'packages/quorate/test/dev/demo/demo-control.test.ts', name: 'kills a host once' },
    ],
  },
  {
    id: 'quorate-connections-setting-unused',
    file: 'packages/quorate/src/host/client-port.ts',
    find: 'userOf, connectionsPerAddressMax }',
    replace: 'userOf, connectionsPerAddressMax: 1000 }',
    breaks: 'More clients than the default can come through one proxy.',
    killedBy: [
      { file: 'packages/quorate/test/cli/host/run-host.test.ts', name: 'as many clients' },
    ],
  },
  {
    id: 'quorate-unlocked-without-warning',
    file: 'packages/quorate/src/cli/host/run-host.ts',
    find: 'if (lock === false)',
    replace: 'if (lock === undefined)',
    breaks: 'A host without the lock of its data says so.',
    killedBy: [
      { file: 'packages/quorate/test/cli/host/run-host.test.ts', name: 'only with --no-lock' },
    ],
  },
  {
    id: 'quorate-quota-without-code',
    file: `${src}/output/output-error.ts`,
    find: 'systemCode(error)',
    replace: "(error as NodeJS.ErrnoException).code ?? ''",
    breaks: 'A command names a full quota as the reason why it cannot write.',
    killedBy: [{ file: 'packages/quorate/test/output/whole-file.test.ts', name: 'full quota' }],
  },
  {
    id: 'quorate-join-forgets-the-disk',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'else if (request.fresh) {',
    replace: 'else {',
    breaks: 'A host that joins again on an older copy of its disk is refused.',
    killedBy: [
      { file: 'packages/quorate/test/membership/host-directory.test.ts', name: 'again with data' },
    ],
  },
  {
    id: 'quorate-one-host-forgets-the-first-disk',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'if (isNew || known?.peer !== peer) {',
    replace: 'if (known?.peer !== peer) {',
    breaks: 'All hosts accept a host that was never placed and joins again on an empty disk.',
    killedBy: [
      { file: 'packages/quorate/test/membership/host-directory.test.ts', name: 'never placed' },
    ],
  },
  {
    id: 'quorate-short-read-of-map',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'timeoutMs: MAP_TIMEOUT_MS',
    replace: 'timeoutMs: 3_000',
    breaks: 'A host that has left is forgotten where the map takes seconds on its line.',
    killedBy: [
      { file: 'packages/quorate/test/membership/host-directory.test.ts', name: 'the placed hosts' },
    ],
  },
  {
    id: 'quorate-slow-host-not-asked-again',
    file: 'packages/quorate/src/membership/ask-host.ts',
    find: "answer.name === 'AbortError'",
    replace: "answer.name === ''",
    breaks: 'A join and a leave get the answer of a host that reads a large shard map first.',
    killedBy: [
      {
        file: 'packages/quorate/test/membership/ask-host.test.ts',
        name: 'reads a large map first',
      },
    ],
  },
  {
    id: 'quorate-refused-address-kept',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'host.setPeer(id, this.#route(entry))',
    replace: '',
    breaks: 'A request to join with an address that the transport refuses leaves no entry.',
    killedBy: [
      {
        file: 'packages/quorate/test/membership/host-directory.test.ts',
        name: 'transport refuses',
      },
    ],
  },
  {
    id: 'quorate-refused-address-ends-merge',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'else setRecordedPeer(host, id, this.#route(entry))',
    replace: 'else host.setPeer(id, this.#route(entry))',
    breaks: 'A received address that the transport refuses holds back no other entry.',
    killedBy: [
      {
        file: 'packages/quorate/test/membership/host-directory.test.ts',
        name: 'a refused address',
      },
    ],
  },
  {
    id: 'quorate-refused-address-ends-start',
    file: 'packages/quorate/src/host/plan.ts',
    find: "!peer.startsWith('wss:')",
    replace: 'true',
    breaks: 'A store opens although its record has an address that the transport refuses.',
    killedBy: [
      { file: 'packages/quorate/test/host/open-store.test.ts', name: 'record has an address' },
    ],
  },
  {
    id: 'quorate-address-before-certificates-not-dialed',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: "address.startsWith('ws:')",
    replace: 'false',
    breaks: 'A host that was recorded before the cluster had certificates is dialed with TLS.',
    killedBy: [
      {
        file: 'packages/quorate/test/membership/host-directory.test.ts',
        name: 'older than the certificates',
      },
    ],
  },
]
