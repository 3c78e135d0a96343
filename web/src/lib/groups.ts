/** An address in the pieces that are easy to compare. An ICRC-1 account breaks only after its own separators and in its subaccount. */
export function groups(address: string): string[] {
  if (address.includes('-')) return address.match(/[^-.]{1,8}[-.]?/g) ?? []
  return address.match(/^0x|.{1,4}/g) ?? []
}
