// VitePress copies the source text of these functions to the browser, so they cannot refer to anything outside themselves.
import type { DefaultTheme } from 'vitepress'

// The section that defines a reason is a long list, so a short paragraph that mentions the reason would outrank it. The defined
// names therefore get a field of their own. Single words, such as Pending, usually mean something else in a search.
const index = {
  fields: ['title', 'titles', 'text', 'reasons'],
  extractField: (section: Record<string, string>, field: string) =>
    field === 'reasons' ? (section.text.match(/^[A-Z]\w*[A-Z]\w*(?= \(|:)/gm)?.join(' ') as string) : section[field],
}

export const search: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  miniSearch: {
    options: index,
    searchOptions: {
      boost: { title: 4, text: 2, titles: 1, reasons: 8 },
      // As a prefix, "ip" would match IPVS on every page.
      prefix: (term: string) => term.length > 2,
      // Most readers are users, so the developers' pages rank lower. The FAQ only points to the guides.
      boostDocument: (url: string) => (url.includes('/dev/') ? 0.3 : url.includes('/faq.') ? 0.7 : 1),
    },
  },
}
