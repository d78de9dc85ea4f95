// Checks that the generated pages of the API reference lead on, and show the common case first.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { generatedPath, readCatalog } from '../api/catalog.mjs'
import { errorUrl } from '../api/error-codes.mjs'

const storageLinks = ['/api/conformance/storage/storageConformance"', '/extend/storage"']

/** Texts that a page must contain, in this order. */
const expectedTexts = {
  '/api/index': [
    '/api/core/types/ConsensusFactory"',
    '/api/raft/raft"',
    '/extend/consensus"',
    '/api/core/types/Partitioner"',
    '/api/ring/hashRing"',
    '/extend/partitioner"',
    '/api/core/types/HostStorage"',
    '/api/storage-fs/fsStorage"',
    '/extend/storage"',
    '/api/core/types/Transport"',
    '/api/transport-ws/webSockets"',
    '/extend/transport"',
  ],
  '/api/cluster/types/AllowIndex': ['/api/cluster/types/IndexRead"'],
  '/api/raft/index': ['## Start here', '[raft]', '[RaftOptions]'],
  '/api/core/index': ['## Start here', '## Write a storage', '[LogStorage]', '[abortError]'],
  '/api/core/types/LogStorage': [...storageLinks, '## Implementations', '[fsStorage]'],
  '/api/core/types/HostStorage': [...storageLinks, '## Implementations', '[fsStorage]'],
  '/api/storage-fs/fsStorage': ['/HostStorage"', '/LogStorage"', ...storageLinks],
  '/api/core/types/Transport': [
    '[memoryNetwork]',
    '[webSockets]',
    '## Methods',
    '### send ',
    '## Optional methods',
  ],
  '/api/core/types/QuorateError': ['<dt>Guides', '/reference/errors"'],
  '/api/ring/rendezvous': ['/Placement"', '/placementConformance"', '/extend/partitioner"'],
  '/api/quorate/openStore': ['<dt>Guides', '/get-started/embed-a-store"', '## Signature'],
  '/api/ring/hashRing': [
    '>members?<',
    '## Overload 2',
    'options: HashRingOptions',
    '>members<',
    '>virtualNodes?<',
  ],
  '/api/cluster/defineStore': [
    'function defineStore(',
    '>commands<',
    '(state: State, ...args) => result',
    '>perKey?<',
    'The state of a new key',
    '/ArgumentSchema"',
  ],
  '/api/cluster/testing/testStore': ['>tasks?<', '>taskWaitMs?<'],
  '/api/cluster/types/ClusterAdmin': ['[reshard]', 'Changes the number of shards'],
  '/api/runtime/replicate': ['function replicate<State, Commands>('],
  '/api/runtime/createHost': ['>storage<', '>cluster?<'],
}

/** What exists only for the compiler, and conditional types. */
const MACHINERY = /\b(?:NoInfer|InferNames|If[A-Z]\w+|Mistake|isPerKey)\b|~types|unknown extends/

/** The problems of the generated pages. */
export function referenceProblems() {
  return [...missingTexts(), ...unlinkedErrorCodes(), ...shownMachinery()]
}

function shownMachinery() {
  return readCatalog()
    .symbols.filter(({ isCallable }) => isCallable)
    .flatMap(({ url }) => {
      const name = MACHINERY.exec(readPage(url))?.[0]
      return name === undefined ? [] : [`${url} must not show ${name}; add a @displayType`]
    })
}

function missingTexts() {
  return Object.entries(expectedTexts).flatMap(([url, texts]) => {
    const page = readPage(url)
    let position = 0
    const missing = texts.find((text) => (position = page.indexOf(text, position)) === -1)
    return missing === undefined
      ? []
      : [`${url} must have, in order, ${texts.join(' … ')}; ${missing} is not there`]
  })
}

function unlinkedErrorCodes() {
  const codes = readPage('/api/core/types/ErrorCode').match(/(?<=\| ')\w+/g) ?? []
  if (codes.length === 0) return ['the page of ErrorCode must list the codes']
  const unlinked = new RegExp(`(?<=(?<!\\[)\`)(?:${codes.join('|')})(?=\`)`)
  return [
    ...codes
      .filter((code) => errorUrl(code) === undefined)
      .map((code) => `docs/reference/errors.md must have a heading for ${code}`),
    ...readCatalog().symbols.flatMap(({ url }) => {
      const code = unlinked.exec(readPage(url).replaceAll(/^```.*?^```/gms, ''))?.[0]
      return code === undefined ? [] : [`${url} must link ${code} to its explanation`]
    }),
  ]
}

/** @param {string} url */
function readPage(url) {
  return readFileSync(join(generatedPath, `${url}.md`), 'utf8')
}
