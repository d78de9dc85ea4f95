// The changelog as a page of the site, because it has the upgrade steps of older releases.
import { readFileSync } from 'node:fs'

export function changelogPage() {
  const text = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')
  return text.replaceAll('](docs/', '](./')
}
