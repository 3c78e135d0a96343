import encodeQR from 'qr'

/** A QR code as an SVG path with one unit per module, and the length of its side. */
export function qr(text: string): { path: string; size: number } {
  const dots = encodeQR(text, 'raw', { border: 2, ecc: 'medium' })
  let path = ''
  dots.forEach((row, y) => {
    for (let x = 0; x < row.length; x++) {
      if (!row[x]) continue
      const from = x
      while (row[x + 1]) x++
      path += `M${from} ${y}h${x - from + 1}`
    }
  })
  return { path, size: dots.length }
}
