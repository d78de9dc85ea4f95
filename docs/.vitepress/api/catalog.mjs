// The catalog that TypeDoc's output leaves beside the pages, for the site's navigation, search and links.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * @typedef {object} Entry
 * @property {string} name
 * @property {string} url
 * @property {string} summary the first sentence, as plain text
 * @property {boolean} isCallable
 * @property {boolean} isInternal
 */

/** @typedef {Entry & { entryPoint: string, members: (Entry & { isInherited: boolean })[] }} ApiSymbol */

/**
 * @typedef {object} Catalog
 * @property {ApiSymbol[]} symbols
 * @property {Record<string, import('vitepress').DefaultTheme.SidebarItem[]>} sidebars by URL prefix
 */

/** The directory of the generated pages. The site serves them without this prefix. */
export const generatedPath = fileURLToPath(new URL('../../generated/', import.meta.url))

/**
 * The catalog, which is empty before the first generation so that tools can load the configuration.
 * @returns {Catalog}
 */
export function readCatalog() {
  const file = join(generatedPath, 'catalog.json')
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : { symbols: [], sidebars: {} }
}
