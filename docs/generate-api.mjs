// Generates the API reference and the package pages, and fails if the reference is incomplete.
//
// The templates are in `.vitepress/api`, because the layout is too specific for a TypeDoc theme. A new kind of
// declaration needs a change there. A page's implementations, contract and guides are derived from return types,
// the conformance suites and the manual, so that these lists cannot become outdated.
import { convert } from './.vitepress/api/convert.mjs'
import { unreachablePages } from './.vitepress/api/coverage.mjs'
import { writeOutput } from './.vitepress/api/output.mjs'
import { validate } from './.vitepress/api/validate.mjs'

console.log('Generating the API reference …')
const { app, project } = await convert()
const { symbols, pages } = writeOutput(project)
validate(app, project)
const urls = symbols.filter(({ isInternal }) => !isInternal).map(({ url }) => url)
for (const problem of unreachablePages(urls, pages)) app.logger.warn(problem)
const problems = app.logger.errorCount + app.logger.warningCount
console.log(`documented ${symbols.length} symbols, with ${problems} problems`)
if (problems > 0) process.exitCode = 1
