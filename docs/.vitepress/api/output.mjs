// Writes TypeDoc's model as pages of the site, and the catalog that describes those pages.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { symbolResolver } from '../site/symbol-links.mjs'
import { generatedPath } from './catalog.mjs'
import { changelogPage } from './changelog-page.mjs'
import { sentenceOf } from './comments.mjs'
import { contractsOf } from './contracts.mjs'
import { guidesBySymbol, readGuides } from './guides.mjs'
import { entryPointPage, indexPage, sidebarOf } from './overview-pages.mjs'
import { packagePage } from './package-page.mjs'
import { packages } from './packages.mjs'
import { relatedBlocks } from './related.mjs'
import { symbolPage } from './symbol-page.mjs'
import { commentOf, exportsOf, isInternal, signaturesOf, urlOf } from './symbols.mjs'

/** @import { DeclarationReflection as Declaration, ProjectReflection } from 'typedoc' */
/** @import { ApiSymbol, Catalog, Entry } from './catalog.mjs' */

const FRONT_MATTER = '---\npageClass: api\nprev: false\nnext: false\n---'

/**
 * Replaces all generated pages. Returns the symbols, and the text of each reference page by its address.
 * @param {ProjectReflection} project
 */
export function writeOutput(project) {
  rmSync(generatedPath, { recursive: true, force: true })
  const exported = new Map(project.children?.map((one) => [one, exportsOf(one)]))
  const entryPoints = [...exported.keys()].toSorted((a, b) => a.name.length - b.name.length)
  const symbols = [...exported].flatMap(([entryPoint, all]) =>
    all.filter(({ parent }) => parent === entryPoint),
  )
  /** @type {Catalog} */
  const catalog = { symbols: symbols.map(catalogSymbol), sidebars: {} }
  const manual = readGuides()
  const contracts = contractsOf(project, manual)
  const guides = guidesBySymbol(manual, symbolResolver(catalog.symbols), (from, name) => {
    // `quorate/ring` has the exports of `@quorate/ring`.
    const symbol = [...exported]
      .find(([entryPoint]) => [from, `@${from}`].includes(entryPoint.name))?.[1]
      .find((one) => one.name === name)
    return symbol && urlOf(symbol)
  })
  /** @type {Map<string, string>} */
  const pages = new Map()
  writePage(pages, '/api/', indexPage(contracts))
  for (const owner of packages) write(`packages/${owner.folder}.md`, packagePage(owner))
  for (const entryPoint of exported.keys()) {
    const owner = packages.find(({ name }) => `${entryPoint.name}/`.startsWith(`${name}/`))
    if (owner === undefined) throw new Error(`${entryPoint.name} belongs to no package`)
    writePage(pages, urlOf(entryPoint), entryPointPage(entryPoint, owner))
    catalog.sidebars[urlOf(entryPoint)] = sidebarOf(entryPoint, owner)
  }
  for (const symbol of symbols) {
    const exporters = entryPoints.filter((one) => exported.get(one)?.includes(symbol))
    const related = relatedBlocks(symbol, { symbols, contracts, guides })
    writePage(pages, urlOf(symbol), symbolPage(symbol, exporters, related))
  }
  write('changelog.md', changelogPage())
  write('catalog.json', JSON.stringify(catalog))
  return { symbols: catalog.symbols, pages }
}

/**
 * @param {Declaration} symbol
 * @returns {ApiSymbol}
 */
function catalogSymbol(symbol) {
  const members = (symbol.children ?? []).map((member) => ({
    ...entryOf(member),
    isInternal: isInternal(symbol),
    isInherited: member.inheritedFrom !== undefined,
  }))
  return { ...entryOf(symbol), entryPoint: symbol.parent?.name ?? '', members }
}

/**
 * @param {Declaration} symbol
 * @returns {Entry}
 */
function entryOf(symbol) {
  return {
    name: symbol.name,
    url: urlOf(symbol),
    summary: sentenceOf(commentOf(symbol))
      .replaceAll(/\[([^[\]]*)\]\([^)]*\)/g, '$1')
      .replaceAll(/[`\\]/g, ''),
    isCallable: signaturesOf(symbol).length > 0,
    isInternal: isInternal(symbol),
  }
}

/**
 * @param {Map<string, string>} pages receives the text
 * @param {string} url
 * @param {string[]} blocks
 */
function writePage(pages, url, blocks) {
  const text = [FRONT_MATTER, ...blocks].filter((block) => block !== '').join('\n\n')
  write(`${url.replace(/\/$/, '/index')}.md`, `${text}\n`)
  pages.set(url, text)
}

/**
 * Fails if two symbols have the same address.
 * @param {string} path
 * @param {string} text
 */
function write(path, text) {
  const file = join(generatedPath, path)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text, { flag: 'wx' })
}
