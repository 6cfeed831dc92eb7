// Every text of the lesson, in English and in Korean. {0} and {1} stand for arguments. A Korean particle depends on the sound
// before it, so no particle follows an argument directly.
import { html, setText } from './api.js';

const LANGUAGES = ['en', 'ko'];
const STORAGE_KEY = 'gureum-language';

const TEXTS = {
    title: ['What if a computer fails?', '컴퓨터가 고장 나면 어떻게 될까?'],
    introLive: ['Two real clusters (teams of computers) receive the same requests.',
        '실제로 실행 중인 두 클러스터(컴퓨터 묶음)가 같은 요청을 받습니다.'],
    introSimulated: ['Two clusters (teams of computers), simulated in your browser with real server code.',
        '두 클러스터(컴퓨터 묶음)를 실제 서버 코드로 브라우저에서 시뮬레이션합니다.'],
    invitation: ['Click a computer to switch it off.', '컴퓨터를 눌러 꺼 보세요.'],
    otherLanguage: ['한국어', 'English'],
    steps: ['Steps of the lesson', '학습 단계'],
    host: ['A host fails', '호스트 고장'],
    link: ['A link fails', '링크 고장'],
    price: ['The price', '분산의 대가'],
    growth: ['Growth', '규모 확장'],

    // The two drawings.
    centre: ['Centralised', '중앙 집중형'],
    ring: ['Decentralised', '분산형'],
    centreIdea: ['The centre handles every request.', '중앙 서버가 모든 요청을 처리합니다.'],
    ringIdea: ['All computers are equal.', '모든 컴퓨터가 대등합니다.'],
    hub: ['centre', '중앙 서버'],
    runs: ['on', '켜짐'],
    off: ['off', '꺼짐'],
    hangs: ['paused', '멈춤'],
    requests: ['Requests:', '요청:'],
    answered: ['answered', '응답 성공'],
    staleShare: ['{0} % are stale', '{0}%는 예전 값'],
    stale: ['stale or missing', '예전 값 또는 값 없음'],
    failed: ['failed', '실패'],
    lastMinute: ['last minute', '최근 1분'],
    controlMessages: ['control messages', '제어 메시지'],
    growthFactor: ['its capacity with {0} hosts', '{0}대일 때 대비 처리량'],
    computers: ['{0} hosts', '{0}대'],
    legendRequests: ['Each dot is a request, and each bar is one second.', '점 하나는 요청 하나, 막대 하나는 1초입니다.'],
    legendPrice: ['Each number counts control messages, such as “Are you alive?”', '숫자는 각 컴퓨터가 보낸 제어 메시지(“살아 있니?”) 수입니다.'],
    legendGrowth: ['Requests per second, from an earlier simulation of the same code.', '같은 코드로 미리 시뮬레이션한 초당 처리 요청 수입니다.'],

    // What has happened.
    starting: ['The clusters are starting.', '클러스터를 시작하고 있습니다.'],
    littleMemory: ['Little memory is left on this computer.', '이 컴퓨터에 남은 메모리가 적습니다.'],
    notStarted: ['The centralised cluster did not start.', '중앙 집중형 클러스터를 시작하지 못했습니다.'],
    allOn: ['All computers are on.', '컴퓨터가 모두 켜져 있습니다.'],
    hubOff: ['The centre is off.', '중앙 서버가 꺼졌습니다.'],
    oneOff: ['{0} is off.', '{0} 컴퓨터가 꺼졌습니다.'],
    severalOff: ['{0} are off.', '{0} 컴퓨터가 꺼졌습니다.'],
    answersAll: ['The {0} cluster answers every request.', '{0} 클러스터는 모든 요청에 응답합니다.'],
    answersNone: ['The {0} cluster cannot answer any requests.', '{0} 클러스터는 전혀 응답하지 못합니다.'],
    answersSome: ['The {0} cluster answers only some requests.', '{0} 클러스터는 일부 요청에만 응답합니다.'],
    linksWork: ['The lines between the computers are links.', '컴퓨터 사이의 선이 링크입니다.'],
    isCut: ['The network is cut in two.', '네트워크가 둘로 나뉘었습니다.'],
    someCut: ['Some links are cut.', '일부 링크가 끊어졌습니다.'],
    notWhole: ['A computer or a link is down.', '꺼진 컴퓨터나 끊어진 링크가 있습니다.'],
    counting: ['Counting control messages for {0} seconds …', '{0}초 동안 제어 메시지를 세는 중…'],
    costsMore: ['The decentralised cluster sent {0} % more control messages.', '분산형이 제어 메시지를 {0}% 더 많이 보냈습니다.'],
    costsNoMore: ['This time, the decentralised cluster did not send more.', '이번에는 분산형의 제어 메시지가 더 많지 않았습니다.'],
    grows: ['From {0} to {1} computers, only the decentralised cluster gains capacity.', '컴퓨터를 {0}대에서 {1}대로 늘리면 분산형만 처리량이 늘어납니다.'],

    // Why, and what to try next.
    takesSeconds: ['This takes a few seconds.', '몇 초 정도 걸립니다.'],
    needsMemory: ['The centralised cluster needs about 150 MB more.', '중앙 집중형 클러스터에 약 150MB가 더 필요합니다.'],
    watch: ['Watch the requests.', '요청이 어떻게 되는지 지켜보세요.'],
    askHost: ['People store and read data on these computers, called hosts. Can one failed host stop a whole cluster?',
        '사용자들이 이 컴퓨터(호스트)에 데이터를 저장하고 읽습니다. 한 대만 고장 나도 전체가 멈출까요?'],
    tryHub: ['Now try the centre of the centralised cluster.', '이번에는 중앙 집중형의 중앙 서버를 꺼 보세요.'],
    singlePoint: ['The centre is a single point of failure. Does the other cluster have one?', '고장 나면 전체가 멈추는 부분을 단일 장애점이라고 합니다. 분산형에도 있을까요?'],
    takeOver: ['No computer is special. All data is stored on three computers, so the others take over.', '특별한 컴퓨터가 없고 데이터를 세 곳에 저장하므로, 남은 컴퓨터가 일을 대신합니다.'],
    tooMany: ['A request needs two computers, and a value is stored on only three. Too many are off.', '요청에는 컴퓨터 두 대가 필요하고 값은 세 곳에만 저장되는데, 너무 많이 꺼졌습니다.'],
    askLink: ['What if links fail, and the people on the right can reach only n2 and n3?', '링크가 끊어져 오른쪽 사용자들이 n2와 n3에만 접속할 수 있다면 어떻게 될까요?'],
    halves: ['People who cannot reach the centre get no answers. Both decentralised halves answer most requests, but some values are stale (outdated).',
        '중앙 서버와 연결이 끊긴 사용자는 응답을 받지 못합니다. 분산형은 둘로 나뉘어도 대부분 응답하지만, 예전 값을 돌려줄 때가 있습니다.'],
    repairFirst: ['For a fair comparison, repair both clusters.', '공정하게 비교하려면 두 클러스터를 먼저 복구하세요.'],
    whatIsControl: ['They carry no user data. Computers send them all the time, to find out which of them still work.',
        '제어 메시지는 사용자 데이터와 상관없이, 어느 컴퓨터가 살아 있는지 확인하려고 늘 주고받는 메시지입니다.'],
    whyMore: ['A centre simply keeps one list of who is alive. Equal computers must check on each other, which needs a more complex protocol (set of rules).',
        '중앙 서버는 살아 있는 컴퓨터의 목록을 한곳에서 관리합니다. 분산형은 모두가 서로를 확인해야 하므로 프로토콜도 더 복잡합니다.'],
    disturbed: ['A recent failure or a different number of computers changes the count.', '방금 고장이 있었거나 컴퓨터 수가 다르면 결과가 달라질 수 있습니다.'],
    bottleneck: ['The centre is a bottleneck, because every request must pass through it.', '중앙 집중형은 모든 요청이 중앙 서버를 거치므로 병목이 생깁니다.'],
    retrying: ['A request of this page failed. Trying again …', '페이지의 요청이 실패했습니다. 다시 시도하는 중…'],
    refused: ['That did not work: {0}', '실행하지 못했습니다: {0}'],

    // Buttons.
    wait: ['Please wait …', '잠시만 기다리세요…'],
    startIt: ['Start it', '그래도 시작하기'],
    tryAgain: ['Try again', '다시 시도'],
    switchOffHub: ['Switch off the centre', '중앙 서버 끄기'],
    switchOff: ['Switch off {0}', '{0} 끄기'],
    cut: ['Cut the links', '링크 끊기'],
    repair: ['Repair all', '모두 복구'],
    next: ['Next: {0}', '다음: {0}'],
    inside: ['Look inside', '내부 보기(영어)'],
    tour: ['Guided tour', '심화 실습(영어)'],

    // The conclusion.
    conclusion: ['Summary', '정리'],
    advantages: ['Advantages', '장점'],
    costs: ['Costs', '단점'],
    centreAdvantages: ['It is easy to manage from one place. Its protocol is simple, and needs fewer control messages.', '한곳에서 관리하기 쉽습니다. 프로토콜이 단순하고 제어 메시지가 적습니다.'],
    centreCosts: ['Everything stops when the centre fails, and the centre limits growth.', '중앙 서버가 고장 나면 전체가 멈추고, 규모를 키우는 데 한계가 있습니다.'],
    ringAdvantages: ['It survives the failure of any single host or link, and more computers give it more capacity.', '호스트나 링크 어느 하나가 고장 나도 계속 동작하고, 컴퓨터를 늘릴수록 처리량이 커집니다.'],
    ringCosts: ['Its protocol is more complex, and needs more control messages. While links are cut, answers can be stale.',
        '프로토콜이 복잡하고 제어 메시지가 많습니다. 링크가 끊어진 동안에는 예전 값을 읽을 수도 있습니다.'],
    dns: ['The Internet faced the same choice: one central file listed every host’s name until the network outgrew it, and DNS now spreads the names over many servers.',
        '인터넷도 처음에는 모든 호스트 이름을 중앙의 파일 하나로 관리했지만, 규모가 커지자 이름을 여러 서버에 나누어 맡기는 DNS로 바꾸었습니다.'],
    playground: ['Playground', '플레이그라운드(영어)'],
    playgroundLead: ['Follow one request message by message, and see what happens if you drop one.', '요청 하나를 메시지 단위로 따라가며, 메시지가 사라지면 어떻게 되는지 살펴보세요.'],
    editor: ['Editor', '과제 편집기(영어)'],
    editorLead: ['Write these protocols yourself in Python, and have them graded in your browser.', '이런 프로토콜을 파이썬으로 직접 작성하고 브라우저에서 바로 채점해 보세요.'],
    manual: ['Manual', '설명서(영어)'],
    manualLead: ['Run Gureum, the store behind this page, on your own computers.', '이 페이지에 쓰인 분산 저장소 ‘구름’을 내 컴퓨터에서 실행해 보세요.'],
    buildWith: ['Build it with: ', '빌드 명령: '],
};

// A browser may forbid storage. The choice of language then lasts until the page is closed.
function withStorage(action) {
    try {
        return action(localStorage);
    } catch {
        return null;
    }
}

const preferences = [withStorage((storage) => storage.getItem(STORAGE_KEY)), ...navigator.languages.map((tag) => tag.split('-')[0])];
let language = preferences.find((tag) => LANGUAGES.includes(tag)) ?? 'en';

export const otherLanguage = () => LANGUAGES.find((tag) => tag !== language);
export const say = (key, ...values) => TEXTS[key][LANGUAGES.indexOf(language)].replace(/\{(\d)\}/g, (match, index) => values[index]);
export const listOf = (names) => (language === 'ko' ? names.join(', ') : new Intl.ListFormat('en-GB').format(names));
export const roughly = (number) => number.toLocaleString(language, { maximumSignificantDigits: 2, notation: language === 'ko' ? 'compact' : 'standard' });

// An element whose text follows the language.
export const phrase = (name, key, attributes = {}) => html(name, { ...attributes, 'data-text': key }, say(key));

export function translatePage() {
    document.documentElement.lang = language;
    document.title = `${say('title')} · Gureum`;
    for (const element of document.querySelectorAll('[data-text]')) setText(element, say(element.dataset.text));
    for (const element of document.querySelectorAll('[data-label]')) element.setAttribute('aria-label', say(element.dataset.label));
}

export function switchLanguage() {
    language = otherLanguage();
    withStorage((storage) => storage.setItem(STORAGE_KEY, language));
    translatePage();
}
