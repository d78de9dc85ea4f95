// Finds the pages of the manual that use each symbol, in their prose or in their code.
import { readdirSync, readFileSync } from 'node:fs'

/** @import { Resolver } from '../site/symbol-links.mjs' */
/** @typedef {{ url: string, title: string, text: string }} Guide */
/** @typedef {(entryPoint: string, name: string) => string | undefined} ImportResolver */

/** A symbol's page lists at most this many guides. */
export const GUIDES_MAX = 5

/** A symbol that a guide names before its first section or example is a subject of that guide. */
const INTRODUCTION_WEIGHT = 10

const CODE_BLOCK = /^ *```.*?^ *```/gms

/**
 * The pages of the manual. Decision records are left out, because they use the names of their time.
 * @returns {Guide[]}
 */
export function readGuides() {
  const docs = new URL('../../', import.meta.url)
  return readdirSync(docs, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'adr')
    .flatMap(({ name }) => readdirSync(new URL(`${name}/`, docs)).map((file) => `${name}/${file}`))
    .filter((file) => file.endsWith('.md'))
    .map((file) => {
      const text = readFileSync(new URL(file, docs), 'utf8')
      const title = /^# (.+)$/m.exec(text)?.[1] ?? file
      return { url: `/${file.replace(/(?:\bindex)?\.md$/, '')}`, title, text }
    })
}

/**
 * The guides by the address of a symbol. Those that use the symbol most often come first, and
 * descriptions of internals come last.
 * @param {Guide[]} guides
 * @param {Resolver} resolve
 * @param {ImportResolver} resolveImport
 * @returns {Map<string, Guide[]>}
 */
export function guidesBySymbol(guides, resolve, resolveImport) {
  /** @type {Map<string, Map<Guide, number>>} */
  const uses = new Map()
  for (const guide of guides) {
    const introduction = { ...guide, text: guide.text.split(/^(?:## |```)/m)[0] ?? '' }
    const subjects = new Set(usesIn(introduction, resolve, resolveImport))
    for (const url of usesIn(guide, resolve, resolveImport)) {
      const counts = uses.get(url) ?? new Map()
      const first = subjects.has(url) ? INTRODUCTION_WEIGHT : 0
      uses.set(url, counts.set(guide, (counts.get(guide) ?? first) + 1))
    }
  }
  /** @type {(guide: Guide) => number} */
  const tier = ({ url }) => Number(url.startsWith('/internals/'))
  return new Map(
    [...uses].map(([url, counts]) => [
      url,
      [...counts]
        .toSorted(([a, usesOfA], [b, usesOfB]) => tier(a) - tier(b) || usesOfB - usesOfA)
        .slice(0, GUIDES_MAX)
        .map(([guide]) => guide),
    ]),
  )
}

/**
 * The address of a symbol for each use of the symbol or of one of its members.
 * @param {Guide} guide
 * @param {Resolver} resolve
 * @param {ImportResolver} resolveImport
 */
function usesIn({ url, text }, resolve, resolveImport) {
  const page = `${url.slice(1)}.md`
  const code = text.match(CODE_BLOCK)?.join('\n') ?? ''
  const imported = new Map(
    [...code.matchAll(/import (?:type )?\{([^}]*)\} from '([^']+)'/g)].flatMap(
      ([, names = '', from = '']) =>
        (names.match(/\w+/g) ?? []).map((name) => [name, resolveImport(from, name)]),
    ),
  )
  // Without its strings and comments, in which `raft` may be a package or a word.
  const names = code.replaceAll(/'.*?'|\/\/.*/g, '').match(/\w+(?:\.\w+)*/g) ?? []
  const inline = text.replaceAll(CODE_BLOCK, '').match(/`[^`]+`/g) ?? []
  return [
    ...names.map((name) => (name.includes('.') ? resolve(name, page) : imported.get(name))),
    ...inline.map((span) => imported.get(span.slice(1, -1)) ?? resolve(span.slice(1, -1), page)),
  ].flatMap((target) => target?.replace(/#.*/, '') ?? [])
}
