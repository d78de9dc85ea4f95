// The picture on the reference's front page: the contracts of a store, and the parts that meet each.
// It is HTML instead of an image, so that it wraps on a phone and follows the colour scheme.
import { link, textLink } from './markup.mjs'
import { urlOf } from './symbols.mjs'

/** @import { Contract } from './contracts.mjs' */

/**
 * Shows, for each topic, the contract whose suite is named after the topic.
 * @param {Contract[]} contracts
 */
export function contractsPicture(contracts) {
  const columns = contracts
    .filter(({ topic, suite }) => suite.name === `${topic}Conformance`)
    .toSorted((a, b) => a.topic.localeCompare(b.topic, 'en'))
    .map(column)
  return `<figure class="api-contracts"><p>Your store</p><div>${columns.join('')}</div></figure>`
}

/** @param {Contract} contract */
function column({ topic, types, parts, suite, guide }) {
  const items = parts
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    .map((part) => `<li>${link(part)}</li>`)
  return [
    '<section>',
    `<header><strong>${topic}</strong>${types.map(link).join('')}</header>`,
    `<ul>${items.join('')}<li class="own">${textLink(guide.url, 'Write your own')}</li></ul>`,
    `<footer>${textLink(urlOf(suite), 'Conformance suite')}</footer>`,
    '</section>',
  ].join('')
}
