// The pieces of HTML and Markdown that the pages of the reference share.
import { urlOf } from './symbols.mjs'

/** @import { Reflection } from 'typedoc' */
/** @typedef {(title: string, blocks: string[]) => string[]} Section */

/**
 * A section with a heading, or nothing if there are no blocks.
 * @type {Section}
 */
export const section = (title, blocks) =>
  blocks.length === 0
    ? []
    : [`## ${title} {#section-${title.toLowerCase().replaceAll(' ', '-')}}`, ...blocks]

/**
 * @param {string} url
 * @param {string} text is escaped
 */
export function textLink(url, text) {
  const html = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<a href="${encodeURI(url)}">${html}</a>`
}

/** @param {Reflection} target */
export function link(target) {
  return textLink(urlOf(target), target.name)
}

/** @param {[name: string, url: string, summary: string][]} rows */
export function summaryList(rows) {
  const items = rows.map(([name, url, summary]) => `- [${name}](${url}) <span>${summary}</span>`)
  return rows.length === 0 ? [] : ['<div class="api-list">', items.join('\n'), '</div>']
}
