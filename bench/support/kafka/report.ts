/** Prints the results as a Markdown table, and draws the ratios as a chart. */
import type { Product } from './cluster.ts'
import type { Row } from './scenarios.ts'
import { type Estimate, estimate, estimateRatio, type Sample } from './statistics.ts'

export interface Result extends Row {
  /** Sluice's and then each peer's, with one sample per round. */
  readonly samples: readonly Sample[][]
  /** Empty if the row has no floor. */
  readonly floors: readonly Sample[]
}

/** Below 1 the peer is ahead. */
function advantageOver(peer: readonly Sample[], { unit, samples: [sluice] }: Result): Estimate {
  return unit.endsWith('/s') ? estimateRatio(sluice, peer) : estimateRatio(peer, sluice)
}

const rounded = (value: number): string =>
  value >= 100 ? Math.round(value).toLocaleString('en-US') : value.toFixed(value >= 10 ? 1 : 2)

const withRange = ({ value, low, high }: Estimate): string =>
  `${rounded(value)} (${rounded(low)}–${rounded(high)})`

export function tableHead(products: readonly Product[]): string {
  const names = [...products.map(({ name }) => name), 'Floor']
  const columns = [...names, ...names.slice(1).map((name) => `Advantage over ${name}`)]
  return `| | Unit | ${columns.join(' | ')} |\n|---|---|${'--:|'.repeat(columns.length)}`
}

export function tableRow(result: Result): string {
  const contenders = [...result.samples, result.floors]
  const figures = contenders.map((samples) => (samples.length === 0 ? '' : withRange(estimate(samples))))
  const ratios = contenders
    .slice(1)
    .map((peer) => (peer.length === 0 ? '' : withRange(advantageOver(peer, result))))
  return `| ${[result.name, result.unit, ...figures, ...ratios].join(' | ')} |`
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
    const ratio = advantageOver(result.samples.at(-1), result).value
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
