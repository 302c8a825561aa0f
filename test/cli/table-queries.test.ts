/** The text of the Spark views. `test/integration/capture` runs the views. */
import { expect, it } from 'vitest'
import { columnsOf } from '../../src/cli/topics/record-format.ts'
import { describeViews, viewsOf } from '../../src/cli/topics/table-queries.ts'

const CONFIG = { 'iceberg.tables': 'db.t', 'iceberg.tables.change-column': '_change' }
const viewsFor = (after) => viewsOf(CONFIG, 't', columnsOf([{ format: 'json', value: { after } }]))

it('names the columns for Spark 3.5, which has no * EXCEPT, and offers Spark 4 a line with all of them', () => {
  const views = viewsFor({ id: 1, 'a note': 'x', paid: true })
  const starred = '  SELECT _last.* EXCEPT (`a note`), `a note` FROM live;'
  const lines = views.spark.split('\n')
  expect(views.spark).not.toContain('* EXCEPT')
  expect(lines.at(-1)).toBe('  SELECT _last.id, `a note`, _last.paid FROM live;')
  expect(views.spark4.split('\n')).toEqual(lines.with(-1, starred))
  expect(describeViews(views).slice(-2)).toEqual([expect.stringContaining('From Spark 4 on'), starred])
})

it('has one view for every Spark if no column is large', () => {
  const views = viewsFor({ id: 1 })
  expect(views.spark4).toBe(views.spark)
  expect(describeViews(views).at(-1)).toBe('  SELECT _last.* FROM live;')
})
