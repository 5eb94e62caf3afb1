// hack/site/build.sh runs VitePress in a directory that holds a copy of docs/.
import { readFileSync } from 'node:fs'
import { defineConfig, type DefaultTheme } from 'vitepress'
import { githubMarkdown } from './markdown'
import { search } from './search'

const repository = process.env.SOURCE_URL

/** Returns a group for each `##` heading of the index, with the first link of each list item as a page. */
function sidebar(index: string): DefaultTheme.SidebarItem[] {
  return index.split(/^## /m).slice(1).map((section, position) => ({
    text: section.split('\n')[0],
    // The group of the current page opens by itself.
    collapsed: position > 0,
    items: [...section.matchAll(/^- [^[\n]*\[([^\]]+)\]\(([^)]+)\)/gm)].map(([, text, link]) => ({
      text: text.replaceAll('`', ''),
      link: link.startsWith('../') ? `${repository}/blob/main/${link.slice(3)}` : `/${link}`,
    })),
  }))
}

export default defineConfig({
  title: 'lvs-operator',
  description: 'Linux Virtual Server directors for Kubernetes',
  base: process.env.SITE_BASE,
  srcDir: 'docs',
  outDir: '../site',
  rewrites: { 'README.md': 'index.md' },
  // An empty icon keeps browsers from requesting /favicon.ico, which is outside the base path.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: githubMarkdown(`${repository}/blob/main`),
  themeConfig: {
    sidebar: sidebar(readFileSync('docs/README.md', 'utf8')),
    nav: [{ text: 'GitHub', link: `${repository}` }],
    editLink: { pattern: `${repository}/edit/main/docs/:path`, text: 'Edit this page on GitHub' },
    outline: [2, 3],
    search: { provider: 'local', options: search },
  },
})
