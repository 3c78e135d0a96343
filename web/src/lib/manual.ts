/** The address of a page of the manual, such as use/escrow.md. */
export const manual = (page: string) => `https://github.com/coffer-network/coffer/blob/main/docs/${page}`
