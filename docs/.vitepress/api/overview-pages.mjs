// The pages that list symbols and packages, and the sidebar of each entry point.
import { readFileSync } from 'node:fs'
import { introduction, sentenceOf } from './comments.mjs'
import { contractsPicture } from './contracts-picture.mjs'
import { section, summaryList } from './markup.mjs'
import { sections, unscoped } from './packages.mjs'
import { commentOf, exportsOf, isFunction, isMethod, isType, statusOf, urlOf } from './symbols.mjs'

/** @import { DeclarationReflection as Declaration } from 'typedoc' */
/** @import { Package } from './packages.mjs' */

/**
 * The symbols that a new reader of a large entry point needs first.
 * @type {Record<string, string[]>}
 */
const startHere = {
  quorate: ['openStore', 'connect', 'Kv', 'Store', 'StoreOptions', 'defineStore'],
  kv: ['createKv', 'serveKv', 'connect', 'KvView', 'KvTransaction', 'KvAdmin'],
  log: ['createLog', 'Log', 'Consumer'],
  blobs: ['createBlobs', 'Blobs'],
  raft: ['raft', 'RaftOptions'],
  paxos: ['paxos', 'PaxosOptions'],
  ring: ['hashRing', 'rendezvous', 'shardTable', 'rangeTable', 'diff'],
  runtime: ['createHost', 'replicate', 'Host'],
  cluster: ['defineStore', 'hostStore', 'createCluster'],
  core: [
    'StateMachine',
    'HostStorage',
    'Transport',
    'ConsensusCore',
    'Partitioner',
    'QuorateError',
  ],
  'storage-fs': ['fsStorage'],
}

/** The other groups appear only on the overview, because every page contains its sidebar. */
const sidebarGroups = ['Start here', 'Functions', 'Interfaces and classes']

/**
 * The index of the reference: an introduction, the contracts, then every package.
 * @param {import('./contracts.mjs').Contract[]} contracts
 */
export function indexPage(contracts) {
  return [
    readFileSync(new URL('introduction.md', import.meta.url), 'utf8'),
    contractsPicture(contracts),
    ...sections.flatMap(({ title, members }) =>
      section(
        title,
        summaryList(
          members
            .filter(({ entryPoints }) => entryPoints.length > 0)
            .map(({ name, folder, description }) => [name, `/api/${folder}/`, description]),
        ),
      ),
    ),
  ]
}

/**
 * @param {Declaration} entryPoint
 * @param {Package} owner
 */
export function entryPointPage(entryPoint, owner) {
  const links = relatedPages(entryPoint, owner).map(
    ({ text, link }) => `<a href="${link}">${text}</a>`,
  )
  return [
    '<p class="api-origin"><a href="/api/">API reference</a></p>',
    `# ${entryPoint.name}`,
    ...(entryPoint.comment ? introduction(entryPoint.comment) : [`${owner.description}.`]),
    `<p class="api-links">${links.join(' ')}</p>`,
    ...groupsOf(entryPoint).flatMap(({ title, symbols }) =>
      section(
        title,
        summaryList(symbols.map((one) => [one.name, urlOf(one), sentenceOf(commentOf(one))])),
      ),
    ),
  ]
}

/**
 * @param {Declaration} entryPoint
 * @param {Package} owner
 */
export function sidebarOf(entryPoint, owner) {
  return [
    { text: '← All packages', link: '/api/' },
    {
      text: entryPoint.name,
      items: [{ text: 'All exports', link: urlOf(entryPoint) }, ...relatedPages(entryPoint, owner)],
    },
    ...groupsOf(entryPoint)
      .filter(({ title }) => sidebarGroups.includes(title))
      .map(({ title, symbols }) => ({
        text: title,
        items: symbols.map((one) => ({ text: one.name, link: urlOf(one) })),
      })),
  ]
}

/**
 * @param {Declaration} entryPoint
 * @param {Package} owner
 */
function relatedPages(entryPoint, { folder, entryPoints }) {
  return [
    { text: 'Installation and usage', link: `/packages/${folder}` },
    ...entryPoints
      .filter(({ name }) => name !== entryPoint.name)
      .map(({ name }) => ({ text: unscoped(name), link: `/api/${unscoped(name)}/` })),
  ]
}

/** @param {Declaration} entryPoint */
function groupsOf(entryPoint) {
  const all = exportsOf(entryPoint)
  const first = (startHere[unscoped(entryPoint.name)] ?? []).map((name) => {
    const symbol = all.find((one) => one.name === name)
    if (symbol === undefined) throw new Error(`startHere: ${entryPoint.name} has no export ${name}`)
    return symbol
  })
  return [...sidebarGroups, 'Types', 'Constants', 'Deprecated', 'Internal']
    .map((title) => ({
      title,
      symbols:
        title === 'Start here'
          ? first
          : all.filter((one) => !first.includes(one) && groupOf(one) === title),
    }))
    .filter(({ symbols }) => symbols.length > 0)
}

/** @param {Declaration} symbol */
function groupOf(symbol) {
  const status = statusOf(symbol)
  if (status !== undefined) return status === 'internal' ? 'Internal' : 'Deprecated'
  if (isFunction(symbol)) return 'Functions'
  if (!isType(symbol)) return 'Constants'
  return symbol.children?.some(isMethod) ? 'Interfaces and classes' : 'Types'
}
