// The texts of this page, in English and in Korean. The first page's words.js keeps the choice of language.
const TEXTS = {
    title: ['Your own Dynamo', '내가 만든 Dynamo'],
    intro: [(file) => `Each computer is a process that runs ${file}. Click a computer to switch it off or on.`,
        (file) => `각 컴퓨터는 ${file} 파일을 실행하는 프로세스입니다. 컴퓨터를 클릭하면 끄거나 켤 수 있습니다.`],
    server: ['Your server', '내 서버'],
    hub: ['Your hub', '내 허브'],
    peers: ['Your peers', '내 피어'],
    centreIdea: ['All requests go to the centre, n1.', '모든 요청을 중앙 서버(n1)로 보냅니다.'],
    ringIdea: ['Each request goes to any peer that is on.', '각 요청을 켜져 있는 피어 중 하나로 보냅니다.'],
    unwritten: [(name) => `Nothing runs here, because ${name}.on_request() was empty at the last start.`,
        (name) => `마지막으로 시작할 때 ${name}.on_request() 메서드가 비어 있어서 실행하지 않았습니다.`],
    starting: ['The nodes are starting.', '노드를 시작하는 중입니다.'],
    measuring: ['The measurement is starting.', '측정을 시작하는 중입니다.'],
    joining: ['The requests pause for 10 s while a peer joins.', '피어가 합류하는 10초 동안 요청을 보내지 않습니다.'],
    share: [(count, all) => `Answered within 2 s: ${count} of the last ${all} requests.`, (count, all) => `최근 요청 ${all}개 중 ${count}개가 2초 안에 응답을 받았습니다.`],
    stale: [(count) => `Gets that did not return the latest acknowledged put: ${count}.`, (count) => `그중 get ${count}개는 마지막으로 성공한 put과 다른 값을 돌려주었습니다.`],
    killed: [(names) => `Switched off: ${names}.`, (names) => `꺼짐: ${names}`],
    paused: [(names) => `Paused: ${names}.`, (names) => `일시 정지: ${names}`],
    crashed: [(names) => `Crashed: ${names}.`, (names) => `오류로 멈춤: ${names}`],
    cut: [(groups) => `The network is partitioned: ${groups}.`, (groups) => `네트워크가 나뉘어 있습니다: ${groups}`],
    dots: ['Dots show some of the requests, and the messages of the computer that took them:', '점은 일부 요청과, 그 요청을 받은 컴퓨터가 주고받은 메시지입니다:'],
    answeredDot: ['answered', '응답 성공'],
    staleDot: ['stale or wrong value', '예전 값 또는 틀린 값'],
    gone: ['The store does not answer. Start it again, and open the address that the command prints.', '저장소가 응답하지 않습니다. 다시 시작한 뒤, 명령이 출력하는 주소를 여세요.'],
};

export function text(key, ...values) {
    const entry = TEXTS[key][document.documentElement.lang === 'ko' ? 1 : 0];
    return values.length ? entry(...values) : entry;
}
