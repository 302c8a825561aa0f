/** The pure parts of `npm run bench -- manual`: merging and comparing runs, and writing the pages. */
import { describe, expect, it } from 'vitest'
import { disagreements, FLOOR, merge, type Run, type Series } from '../../bench/support/kafka/results.ts'
import { select } from '../../bench/support/kafka/runner.ts'
import { ALL_SCENARIOS, MANUAL_SCENARIOS } from '../../bench/support/kafka/scenarios.ts'
import { fillPage, SECTIONS } from '../../bench/support/kafka/tables.ts'
import { read } from '../docs/pages.ts'

const BENCHMARKS = 'docs/reference/benchmarks.md'

const runOf = (series: Series[]): Run => ({ machine: 'A $& machine', syncMs: 0.5, isTrial: false, series })

function seriesOf(name: string, unit: Series['unit'], amount: number, rest: Partial<Series> = {}): Series {
  return {
    name,
    unit,
    product: 'Sluice',
    variant: 'default',
    samples: Array(4).fill({ amount, per: 1 }),
    ...rest,
  }
}

/** What the manual's scenarios yield, with one figure for each product and variant. */
function wholeRun(): Run {
  const own = { default: 8, gateway: 8, direct: 10, 'shared address': 7, 'delayed commits': 6 }
  const series = MANUAL_SCENARIOS.flatMap((scenario) => {
    const { rows, variants = ['default'], kafkaVariants = variants.slice(0, 1), openFloor } = scenario
    return rows.flatMap(({ name, unit }) => [
      ...variants.map((variant) => seriesOf(name, unit, own[variant], { variant })),
      ...kafkaVariants.map((variant) =>
        seriesOf(name, unit, variant === 'syncing' ? 2 : 16, { product: 'Kafka', variant }),
      ),
      ...(openFloor ? [seriesOf(name, unit, 4, { product: FLOOR, variant: variants[0] })] : []),
    ])
  })
  return runOf(series)
}

describe('the pages', () => {
  const run = wholeRun()
  const withoutSections = (text: string) =>
    text.replace(/(<!-- generated: [\w-]+ -->).*?(<!-- end -->)/gs, '$1$2')

  it.each(Object.keys(SECTIONS))('%s gets each of its sections, and keeps its prose', (page) => {
    const text = read(page)
    const filled = fillPage(page, withoutSections(text), run)

    expect(filled).not.toContain('--><!-- end')
    expect(withoutSections(filled)).toBe(withoutSections(text))
    expect(fillPage(page, text, run)).toBe(filled)
  })

  it('shows ratios, marks where Kafka is ahead, and leaves out empty columns', () => {
    const lines = fillPage(BENCHMARKS, read(BENCHMARKS), run).split('\n')

    expect(lines).toEqual(
      expect.arrayContaining([
        'The machine: A $& machine. A small write and its sync take 0.50 ms on its disk.',
        '| | Unit | Sluice | Kafka | Sluice ÷ Kafka |',
        '| kafkajs writes, rate | MB/s | 8.00 | 16.0 | **0.50** (0.50–0.50) |',
        '| kafkajs writes, broker CPU | CPU s/GB | 8.00 | 16.0 | 0.50 (0.50–0.50) |',
        '| Large batches, rate | MB/s | 8.00 | 16.0 | 2.00 | 4.00 | **0.50** (0.50–0.50) | 2.00 (2.00–2.00) |',
        '| kafkajs reads a backlog, rate | MB/s | 10.0 | 8.00 | 7.00 | 0.80 (0.80–0.80) | 0.70 (0.70–0.70) |',
        '| A fast client writes, rate | MB/s | 10.0 | | 7.00 | | 0.70 (0.70–0.70) |',
      ]),
    )
  })

  it('says that a run was a trial', () => {
    expect(fillPage('README.md', read('README.md'), { ...run, isTrial: true })).toContain('shortened trial')
  })

  it('refuses a run that lacks a row, and a page that lacks a marker', () => {
    const partial = runOf(run.series.filter(({ name }) => name !== 'Idle memory'))
    expect(() => fillPage(BENCHMARKS, read(BENCHMARKS), partial)).toThrow('lack the row "Idle memory"')
    expect(() => fillPage(BENCHMARKS, '# Benchmarks', run)).toThrow('lacks the marker')
  })
})

it('replaces every series of a row that is measured again, and no other', () => {
  const other = seriesOf('other', 'ms', 1)
  const run = runOf([seriesOf('again', 'ms', 1), seriesOf('again', 'ms', 2, { product: 'Kafka' }), other])
  const measured = seriesOf('again', 'ms', 3)

  expect(merge(run, [measured]).series).toEqual([other, measured])
})

it('names the CPU times and rates that differ by more than 25 %, or that a run lacks', () => {
  const first = runOf([
    seriesOf('close', 'MB/s', 100),
    seriesOf('slower', 'MB/s', 126),
    seriesOf('cost', 'CPU ms', 2),
    seriesOf('cost', 'CPU ms', 2, { product: 'Kafka' }),
    seriesOf('tail', 'ms', 1),
    seriesOf('failed', 'sends/s', 1),
  ])
  const second = runOf([
    seriesOf('close', 'MB/s', 125),
    seriesOf('slower', 'MB/s', 100),
    seriesOf('cost', 'CPU ms', 2),
    seriesOf('cost', 'CPU ms', 3, { product: 'Kafka' }),
    seriesOf('tail', 'ms', 9),
  ])

  expect(disagreements(first, second)).toEqual([
    'slower (MB/s), Sluice, default: 126 and 100, 26 % apart',
    'cost (CPU ms), Kafka, default: 2.00 and 3.00, 50 % apart',
    'failed (sends/s), Sluice, default: only in the first run',
  ])
})

it('gives every row a name of its own, because runs are merged by it', () => {
  const names = ALL_SCENARIOS.flatMap(({ rows }) => rows.map(({ name }) => name))
  expect(names).toEqual([...new Set(names)])
})

it('selects scenarios by words, and refuses a word that selects none', () => {
  expect(select(MANUAL_SCENARIOS, ['backlog']).map(({ rows }) => rows[0].name)).toEqual([
    'kafkajs, reading a backlog, rate',
  ])
  expect(() => select(MANUAL_SCENARIOS, ['backlog', 'baklog'])).toThrow('No row contains "baklog"')
})
