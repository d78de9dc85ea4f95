// Adds the description from each package's manifest to its line in the index of the API reference.
import { readFileSync } from 'node:fs'
import { PageEvent } from 'typedoc'

/** @param {import('typedoc').Application} app */
export function load(app) {
  app.renderer.on(PageEvent.END, (page) => {
    if (page.url !== 'index.md' || page.contents === undefined) return
    page.contents = page.contents.replaceAll(
      /^- \[(?:@quorate\/)?([a-z-]+)\].*$/gm,
      (line, name) => {
        const manifest = new URL(`../packages/${name}/package.json`, import.meta.url)
        return `${line}: ${JSON.parse(readFileSync(manifest, 'utf8')).description}`
      },
    )
  })
}
