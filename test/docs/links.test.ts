/** Every relative link in a Markdown file, and every page of the manual that a source file names, must exist. */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { FILES, PAGES, ROOT, read } from './pages.ts'

const withoutCodeBlocks = (markdown: string): string => markdown.replace(/^ *```.*?^ *```$/gms, '')

/** GitHub's rule, which numbers the repetitions of a heading. */
function anchorsOf(markdown: string): Set<string> {
  const anchors = new Set<string>()
  for (const [, title] of withoutCodeBlocks(markdown).matchAll(/^#+ (.*)/gm)) {
    const slug = title
      .toLowerCase()
      .replace(/[^\p{L}\d_ -]/gu, '')
      .replaceAll(' ', '-')
    let anchor = slug
    for (let count = 1; anchors.has(anchor); count++) anchor = `${slug}-${count}`
    anchors.add(anchor)
  }
  return anchors
}

const ANCHORS = new Map(PAGES.map((page) => [page, anchorsOf(read(page))]))

function exists(target: string): boolean {
  const [file, anchor] = target.split('#')
  return anchor === undefined ? existsSync(join(ROOT, file)) : ANCHORS.get(file)?.has(anchor) === true
}

/** The targets are relative to the root. */
function linksOf(page: string): string[] {
  const prose = withoutCodeBlocks(read(page)).replace(/`[^`\n]*`/g, '')
  return [...prose.matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].map(([, link]) =>
    link.startsWith('#') ? page + link : join(dirname(page), link),
  )
}

it('links lead to existing files and headings', () => {
  const links = PAGES.flatMap((page) => linksOf(page).map((target) => ({ page, target })))
  expect(links.length).toBeGreaterThan(PAGES.length)
  expect(links.filter(({ target }) => !exists(target))).toEqual([])
})

it('the pages that source files name exist', () => {
  const mentions = FILES.filter((file) => !/^test\/golden\/|\.png$/.test(file)).flatMap((file) =>
    [...read(file).matchAll(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g)].map(([target]) => ({ file, target })),
  )
  expect(mentions.filter(({ file }) => file.startsWith('src/'))).not.toEqual([])
  expect(mentions.filter(({ target }) => !exists(target))).toEqual([])
})

it('the index lists every page of the manual', () => {
  const listed = new Set(['docs/README.md', ...linksOf('docs/README.md')])
  expect(PAGES.filter((page) => page.startsWith('docs/') && !listed.has(page))).toEqual([])
})

it('the links of the packed manual stay inside the package', () => {
  const { files }: { files: string[] } = JSON.parse(read('package.json'))
  const targets = PAGES.filter((page) => page.startsWith('docs/')).flatMap(linksOf)
  expect(targets.filter((target) => !files.includes(target.split(/[/#]/)[0]))).toEqual([])
})
