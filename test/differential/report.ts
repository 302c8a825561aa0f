/** Formats steps for the terminal. */
import { batchLabels } from './batches.ts'
import type { Step } from './sequence.ts'

/** Steps with the same signature most likely show the same fault. */
export function signatureOf({ request, unexpected: [first] }: Step): string {
  const brief = (value: unknown): string => (typeof value === 'string' ? value.slice(0, 40) : '…')
  return `${request.api.name} ${first?.path || 'response'}: Sluice ${brief(first?.sluice)}, peer ${brief(first?.peer)}`
}

export function formatStep({ request, sluice, peer, unexpected, deliberate }: Step): string {
  return [
    `  ${request.api.name} v${request.version} (edge: ${request.edge ?? 'none'}) ${show(request.body)}`,
    `    Sluice: ${show(sluice)}`,
    `    peer:   ${show(peer)}`,
    ...deliberate.map(({ title }) => `    deliberate: ${title}`),
    ...unexpected
      .slice(0, 3)
      .map((found) => `    DIFFERS ${found.path}: Sluice ${show(found.sluice)}, peer ${show(found.peer)}`),
  ].join('\n')
}

function show(value: unknown): string {
  if (Buffer.isBuffer(value)) return `<${batchLabels.get(value) ?? `${value.length} bytes`}>`
  if (Array.isArray(value)) return `[${value.map(show).join(', ')}]`
  if (typeof value === 'string')
    return `'${value.replace(/(.)\1{20,}/, (run, character) => `${character}{${run.length}}`)}'`
  if (typeof value !== 'object' || value === null) return String(value)
  return `{${Object.entries(value)
    .map(([name, entry]) => `${name}: ${show(entry)}`)
    .join(', ')}}`
}
