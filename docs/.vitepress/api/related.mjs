// The links that lead on from a symbol's page: its contract, its guides and its implementations.
import { sentenceOf } from './comments.mjs'
import { hasBehaviour, interfacesOf, isImplementation, namedTypes } from './implementations.mjs'
import { link, section, summaryList, textLink } from './markup.mjs'
import { commentOf, signaturesOf, urlOf } from './symbols.mjs'

/** @import { DeclarationReflection as Declaration } from 'typedoc' */
/** @import { Contract } from './contracts.mjs' */
/** @import { Guide } from './guides.mjs' */

/**
 * @typedef {object} Relations
 * @property {Declaration[]} symbols all that have a page
 * @property {Contract[]} contracts
 * @property {Map<string, Guide[]>} guides by the address of a symbol
 */

/**
 * @param {Declaration} symbol
 * @param {Relations} relations
 * @returns {string[]} Markdown blocks
 */
export function relatedBlocks(symbol, relations) {
  const rows = implementationsOf(symbol, relations).map((one) => implementationRow(one, symbol))
  return [linkTable(symbol, relations), ...section('Implementations', summaryList(rows))]
}

/**
 * @param {Declaration} symbol
 * @param {Relations} relations
 */
function linkTable(symbol, { contracts, guides }) {
  const interfaces = interfacesOf(symbol)
  const own = contracts.filter(
    ({ types, suite, parts }) =>
      suite === symbol || parts.includes(symbol) || types.some((one) => interfaces.includes(one)),
  )
  const others = guides.get(urlOf(symbol))?.filter((one) => !own.some(({ guide }) => guide === one))
  const rows = Object.entries({
    Contract: own.flatMap(({ types }) => types).map(link),
    'Conformance suite': own.map(({ suite }) => link(suite)),
    'Write your own': own.map(({ guide }) => textLink(guide.url, guide.title)),
    Guides: others?.map(({ url, title }) => textLink(url, title)) ?? [],
  })
    .filter(([, links]) => links.length > 0)
    .map(
      ([name, links]) =>
        `<dt>${name}</dt><dd class="api-links">${[...new Set(links)].join(' ')}</dd>`,
    )
  return rows.length === 0 ? '' : `<dl class="api-related">${rows.join('')}</dl>`
}

/**
 * @param {Declaration} type
 * @param {Relations} relations
 */
function implementationsOf(type, { symbols, contracts }) {
  if (!hasBehaviour(type)) return []
  const parts = contracts.filter(({ types }) => types.includes(type)).flatMap((one) => one.parts)
  const direct = symbols.filter((one) => isImplementation(one) && interfacesOf(one).includes(type))
  return [...new Set([...parts, ...direct])].toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
}

/**
 * Describes a function by the overload that returns the type.
 * @param {Declaration} symbol
 * @param {Declaration} type
 * @returns {[name: string, url: string, summary: string]}
 */
function implementationRow(symbol, type) {
  const overload = signaturesOf(symbol).find((one) =>
    namedTypes(one.type).flatMap(interfacesOf).includes(type),
  )
  const comment = overload?.comment?.summary.length ? overload.comment : commentOf(symbol)
  const origin = `<span class="api-from">${symbol.parent?.name}</span>`
  return [symbol.name, urlOf(symbol), `${sentenceOf(comment)} ${origin}`]
}
