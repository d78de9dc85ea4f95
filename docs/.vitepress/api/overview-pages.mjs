// The pages that list symbols and packages, and the sidebar of each entry point.
import { readFileSync } from 'node:fs'
import { introduction, sentenceOf } from './comments.mjs'
import { contractsPicture } from './contracts-picture.mjs'
import { section, summaryList } from './markup.mjs'
import { sections, unscoped } from './packages.mjs'
import { commentOf, exportsOf, urlOf } from './symbols.mjs'
import { taskGroupsOf } from './task-groups.mjs'

/** @import { DeclarationReflection as Declaration } from 'typedoc' */
/** @import { Package } from './packages.mjs' */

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
      items: [{ text: 'Overview', link: urlOf(entryPoint) }, ...relatedPages(entryPoint, owner)],
    },
    ...groupsOf(entryPoint).map(({ title, symbols }) => ({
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
  return taskGroupsOf(unscoped(entryPoint.name)).map(({ title, names }) => ({
    title,
    symbols: names.flatMap((name) => all.filter((one) => one.name === name)),
  }))
}
