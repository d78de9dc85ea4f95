// VitePress's default theme, with the console's colours and the styles of the API reference.
export { default } from 'vitepress/theme'
import './site.css'
import './api.css'
import './contracts.css'
