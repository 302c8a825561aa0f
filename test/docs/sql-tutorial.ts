/** The `sql` blocks of the SQL tutorial, each with the output in the `text` block that follows it. */
import { expect } from 'vitest'
import { read } from './pages.ts'

/** A test runs each block as a session of its own, so `input` repeats the earlier SET statements. */
export function sqlTutorialSteps(): { input: string; out: string | undefined }[] {
  const page = read('docs/start/sql-tutorial.md')
  const blocks = [...page.matchAll(/```sql\n([^`]*)```(?:\s*```text\n([^`]*)```)?/g)]
  expect(blocks.filter(([, , out]) => out).length).toBe(page.split('```text').length - 1)

  let settings = ''
  return blocks.map(([, sql, out]) => {
    const input = settings + sql
    settings += sql.match(/^SET .*\n/gm)?.join('') ?? ''
    return { input, out }
  })
}
