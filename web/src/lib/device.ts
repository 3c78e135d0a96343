/** Whether the browser runs on a phone or a tablet. An iPad calls itself a Macintosh. */
export const isMobile = () =>
  /Android|iPhone|iPad/.test(navigator.userAgent) || (/Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1)
