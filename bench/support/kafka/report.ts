/** Prints the results as a Markdown table, and draws the ratios as a chart. */
import { median } from '../percentile.ts'
import type { Product } from './cluster.ts'
import type { Row, Sample } from './scenarios.ts'

export interface Result extends Row {
  /** Sluice's and then each peer's, with one sample per round. */
  readonly samples: readonly Sample[][]
  readonly floors: number[]
}

const totalOf = (sample: Sample): number => (typeof sample === 'number' ? sample : sample.total)

/** Sluice's advantage over the last peer, from the medians. Below 1 its peer is ahead. */
function ratioOf({ unit, samples }: Result): number {
  const ratio = median(samples.at(-1).map(totalOf)) / median(samples[0].map(totalOf))
  return unit === 'MB/s' ? 1 / ratio : ratio
}

const rounded = (value: number): string =>
  value >= 100 ? Math.round(value).toLocaleString('en-US') : value.toFixed(value >= 10 ? 1 : 2)

export function tableHead(products: readonly Product[]): string {
  const columns = products.map(({ name }) => `${name} | User + system`).join(' | ')
  return `| | Unit | ${columns} | Floor | Ratio |\n|---|---|${'--:|--:|'.repeat(products.length + 1)}`
}

export function medianAndRange(values: readonly number[]): string {
  return `${rounded(median(values))} (${rounded(Math.min(...values))}–${rounded(Math.max(...values))})`
}

function cells(samples: readonly Sample[]): string {
  const spread = medianAndRange(samples.map(totalOf))
  const times = samples.filter((sample) => typeof sample !== 'number')
  if (times.length === 0) return `${spread} |`
  const user = median(times.map((time) => time.user))
  const system = median(times.map((time) => time.total - time.user))
  return `${spread} | ${user.toFixed(2)} + ${system.toFixed(2)}`
}

export function tableRow(result: Result): string {
  const { name, unit, samples, floors } = result
  const floor = floors.length === 0 ? '' : `${rounded(median(floors))} `
  return `| ${name} | ${unit} | ${samples.map(cells).join(' | ')} | ${floor}| ${ratioOf(result).toFixed(1)} |`
}

const WIDTH = 860
const ROW_HEIGHT = 22
const TOP = 48
const PARITY_X = 560
const PIXELS_PER_DOUBLING = 52

/** Bars on a logarithmic scale, to the right of parity where Sluice is ahead. */
export function chart(results: readonly Result[]): string {
  const xOf = (ratio: number): number => Math.round(PARITY_X + Math.log2(ratio) * PIXELS_PER_DOUBLING)
  const height = TOP + results.length * ROW_HEIGHT + 12
  const grid = [0.5, 1, 2, 4, 8, 16].map(
    (ratio) =>
      `<path d="M${xOf(ratio)} ${TOP - 4}V${height - 8}" stroke="${ratio === 1 ? '#555' : '#ddd'}"/>` +
      `<text x="${xOf(ratio)}" y="${TOP - 10}" text-anchor="middle">${ratio}×</text>`,
  )
  const bars = results.map((result, index) => {
    const ratio = ratioOf(result)
    const [x, y] = [xOf(ratio), TOP + index * ROW_HEIGHT]
    const fill = ratio >= 1 ? '#1f77b4' : '#d95f02'
    return (
      `<text x="10" y="${y + 13}">${result.name} (${result.unit})</text>` +
      `<rect x="${Math.min(x, PARITY_X)}" y="${y + 2}" width="${Math.abs(x - PARITY_X)}" height="14" fill="${fill}"/>` +
      `<text x="${Math.max(x, PARITY_X) + 5}" y="${y + 13}">${ratio.toFixed(1)}</text>`
    )
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">`,
    "<title>Sluice's advantage over Kafka</title>",
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    `<text x="10" y="22" font-weight="bold">Sluice's advantage over Kafka. Below 1, Kafka is ahead.</text>`,
    ...grid,
    ...bars,
    '</svg>\n',
  ].join('\n')
}
