/** Reads and writes PEM (RFC 7468). */

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g

export function toPem(label: string, der: Buffer): string {
  return block(label, wrapped(der.toString('base64')))
}

/** The blocks whose label matches. Text from a config is on one line, so they are wrapped again. */
export function pemBlocks(text: string, label: RegExp): string[] {
  const blocks = [...text.matchAll(BLOCK)]
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new Error('a PEM block is incomplete')
  return blocks
    .filter(([, found = '']) => label.test(found))
    .map(([, found = '', body = '']) =>
      // A legacy encrypted key has headers, and keeps its line breaks.
      block(found, body.includes(':') ? body.trim() : wrapped(body.replace(/\s+/g, ''))),
    )
}

function wrapped(base64: string): string {
  return (base64.match(/.{1,64}/g) ?? []).join('\n')
}

function block(label: string, body: string): string {
  return `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`
}
