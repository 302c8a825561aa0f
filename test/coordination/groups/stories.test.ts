/**
 * Runs the scripts in `test/coordination/stories/groups`. Each step has commands, a divider, and the expected transcript.
 *
 * `REWRITE_STORIES=1` regenerates the transcripts. Review the diff afterwards.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { retell, withoutComments } from '../stories/retell.ts'
import { Story } from './story-verbs.ts'

const folder = join(import.meta.dirname, '../stories/groups')
const rewrites = process.env.REWRITE_STORIES === '1'

/** Reruns a story, keeping its comments and regenerating each step's transcript. */
function rerun(text: string): { rewritten: string; problems: string[] } {
  const story = new Story()
  const rewritten = retell(text, withoutComments, (line) => story.step(line))
  return { rewritten, problems: story.checkReplay() }
}

describe('group stories', () => {
  const files = readdirSync(folder).filter((name) => name.endsWith('.txt'))

  it('exist', () => {
    expect(files.length).toBeGreaterThanOrEqual(30)
  })

  it.each(files)('%s', (name) => {
    const path = join(folder, name)
    const text = readFileSync(path, 'utf8')
    const { rewritten, problems } = rerun(text)
    if (rewrites) writeFileSync(path, rewritten)
    else expect(rewritten).toBe(text)
    expect(problems).toEqual([])
  })
})
