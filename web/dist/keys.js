import{i as e,n as t,t as n,u as r}from"./wallets.js";import{bn as i,hn as a,zt as o}from"./app.js";import{n as s}from"./proof.js";import{s as c}from"./quote.js";import{r as l,t as u}from"./scheme.js";import{n as d}from"./wallet.js";function f(e){let{origin:t,host:n,pathname:r,search:i,hash:a}=new URL(e),o=`${r}${i}${a}`,s=encodeURIComponent(t+o),c=encodeURIComponent(t);return[{name:`MetaMask`,url:`https://link.metamask.io/dapp/${n}${o}`},{name:`Phantom`,url:`https://phantom.app/ul/browse/${s}?ref=${c}`},{name:`Xverse`,url:`https://connect.xverse.app/browser?url=${s}`},{name:`OKX Wallet`,url:`https://web3.okx.com/download?deeplink=${encodeURIComponent(`okx://wallet/dapp/url?dappUrl=${s}`)}`},{name:`Solflare`,url:`https://solflare.com/ul/v1/browse/${s}?ref=${c}`},{name:`Trust Wallet`,url:`https://link.trustwallet.com/open_url?coin_id=60&url=${s}`},{name:`Coinbase Wallet`,url:`https://go.cb-w.com/dapp?cb_url=${s}`}]}function p(e,t,n){let r=a(e);return d(r,t??l(r),async e=>{let i=await n(e),a=typeof i==`string`?{signature:i}:i,o={...a,signature:a.signature.replace(/\s/g,``)};return t?o:u(r,e,o)})}async function m(e,t){let{proof:n}=await o(e,`/v1/accounts/{id}/proof`,{id:t}),r=s(e.pin.genesis,n);if(r.account!==t)throw new i(`PROOF_INVALID`,`the proof is for a different account`);return r}async function h(t,n,r,i=e=>`${t.assets[e]?.symbol} on ${t.assets[e]?.chain} (${t.assets[e]?.caip2})`){let{account:a,terms:o}=n,s=async(n,r)=>{let{address:o,taproot:s,icrc1:c}=await e(t,{account:a,asset:n,purpose:r}),l=c?`${c}
or, from an exchange, to the account ID:
${o}`:s??o;return`send only ${i(n)} to:
${l}`},[l,u]=await Promise.all([s(o.collateralPool,`supply`),s(o.pool,`repay`)]),d=(e=`none`)=>e.slice(e.lastIndexOf(`:`)+1);return`Loan receipt from ${t.grammar.brand}

Loan: ${a}
Cluster: ${t.pin.cluster}
Collateral: ${o.collateral} ${i(o.collateralPool)}
Amount: ${o.amount} ${i(o.pool)}
Maximum network fee: ${o.maxFee} ${i(o.pool)}
Payout address: ${d(o.to)}
Collateral return address: ${d(o.refundTo)}
Overpayment address: ${d(o.overpaymentTo)}

To deposit or top up the collateral, ${l}

To repay, ${u}

Open the link before you send anything. It shows the current amounts and
deposit addresses, which change if the cluster rotates its keys. If your
collateral arrived too late, use the link to have it returned.
Anybody with the link can see the loan, but cannot redirect its coins.

${c(r,n)}
`}export{e as depositAddress,p as paste,m as proof,t as qr,h as receiptFile,r as repin,f as walletLinks,n as watchWallets};