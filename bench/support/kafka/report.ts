/** Prints the results as a Markdown table, and draws the ratios as a chart. */
import { FLOOR, formatNumber, formatRange, isRate, type Series } from './results.ts'
import { type Estimate, estimate, estimateRatio } from './statistics.ts'

/** Below 1 the peer is ahead. */
function advantageOver(peer: Series, own: Series): Estimate {
  return isRate(own) ? estimateRatio(own.samples, peer.samples) : estimateRatio(peer.samples, own.samples)
}

/** One line for each variant of each row. */
const linesOf = (all: readonly Series[]): Series[][] => [
  ...Map.groupBy(all, ({ name, variant }) => `${name} ${variant}`).values(),
]

const labelOf = ({ name, variant }: Series): string => (variant === 'default' ? name : `${name}, ${variant}`)

/** `products` starts with this build. */
export function tableHead(products: readonly string[]): string {
  const names = [...products, FLOOR]
  const columns = [...names, ...names.slice(1).map((name) => `Advantage over ${name}`), 'Ratio to direct']
  return `| | Unit | ${columns.join(' | ')} |\n|---|---|${'--:|'.repeat(columns.length)}`
}

export function tableRows(products: readonly string[], all: readonly Series[]): string[] {
  return linesOf(all).map((line) => {
    const [{ name, unit }] = line
    const [own, ...peers] = [...products, FLOOR].map((wanted) =>
      line.find(({ product }) => product === wanted),
    )
    const direct = all.find(
      (one) => one.name === name && one.product === own?.product && one.variant === 'direct',
    )
    const cells = [
      ...[own, ...peers].map((one) => one && formatNumber(estimate(one.samples).value)),
      ...peers.map((peer) => own && peer && formatRange(advantageOver(peer, own))),
      direct && direct !== own ? formatRange(estimateRatio(own.samples, direct.samples)) : '',
    ]
    return `| ${[labelOf(line[0]), unit, ...cells].join(' | ')} |`
  })
}

const WIDTH = 860
const ROW_HEIGHT = 22
const TOP = 48
const PARITY_X = 560
const PIXELS_PER_DOUBLING = 52

/** Bars on a logarithmic scale, to the right of parity where Sluice is ahead. */
export function chart(all: readonly Series[], peerName: string): string {
  const results = linesOf(all).flatMap(([own, ...others]) => {
    const peer = others.find(({ product }) => product === peerName)
    return peer ? [{ label: `${labelOf(own)} (${own.unit})`, ratio: advantageOver(peer, own).value }] : []
  })
  const xOf = (ratio: number): number => Math.round(PARITY_X + Math.log2(ratio) * PIXELS_PER_DOUBLING)
  const height = TOP + results.length * ROW_HEIGHT + 12
  const grid = [0.5, 1, 2, 4, 8, 16].map(
    (ratio) =>
      `<path d="M${xOf(ratio)} ${TOP - 4}V${height - 8}" stroke="${ratio === 1 ? '#555' : '#ddd'}"/>` +
      `<text x="${xOf(ratio)}" y="${TOP - 10}" text-anchor="middle">${ratio}×</text>`,
  )
  const bars = results.map(({ label, ratio }, index) => {
    const [x, y] = [xOf(ratio), TOP + index * ROW_HEIGHT]
    const fill = ratio >= 1 ? '#1f77b4' : '#d95f02'
    return (
      `<text x="10" y="${y + 13}">${label}</text>` +
      `<rect x="${Math.min(x, PARITY_X)}" y="${y + 2}" width="${Math.abs(x - PARITY_X)}" height="14" fill="${fill}"/>` +
      `<text x="${Math.max(x, PARITY_X) + 5}" y="${y + 13}">${ratio.toFixed(1)}</text>`
    )
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">`,
    `<title>Sluice's advantage over ${peerName}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    `<text x="10" y="22" font-weight="bold">Sluice's advantage over ${peerName}. Below 1, ${peerName} is ahead.</text>`,
    ...grid,
    ...bars,
    '</svg>\n',
  ].join('\n')
}
