// Every text of the lesson, in English and in Korean. {0} and {1} stand for arguments. {0:이/가} appends the Korean particle that fits
// the argument, which must end with a digit. {0:lower} continues a sentence with the argument.
import { html, setText } from './api.js';

const LANGUAGES = ['en', 'ko'];
const ENGLISH_LIST = new Intl.ListFormat('en-GB');
const STORAGE_KEY = 'gureum-language';
const ENDS_WITH_CONSONANT = /[013678]$/; // 영, 일, 삼, 육, 칠, 팔

const TEXTS = {
    otherLanguage: ['한국어', 'English'],
    site: ['Site', '사이트'],
    lesson: ['Lesson', '수업'],
    steps: ['Steps of the lesson', '학습 단계'],

    // Each step has a name, a title and an introduction.
    computer: ['A computer fails', '컴퓨터 고장'],
    computerTitle: ['What if a computer fails?', '컴퓨터가 고장 나면 어떻게 될까?'],
    computerIntro: ['Like DNS, the Internet’s phone book, two clusters (teams of computers) look up a site’s name and return its numeric address.',
        '인터넷의 전화번호부인 DNS처럼, 두 클러스터(컴퓨터 묶음)가 사이트 이름을 물으면 숫자로 된 주소를 알려 줍니다.'],
    link: ['A link fails', '링크 고장'],
    linkTitle: ['What if a link fails?', '링크가 끊어지면 어떻게 될까?'],
    linkIntro: ['The lines between the computers are links. People on the left and on the right keep looking up names.',
        '컴퓨터 사이의 선이 링크입니다. 왼쪽과 오른쪽의 사용자들은 계속 이름을 조회합니다.'],
    address: ['A new address', '주소 변경'],
    addressTitle: ['How does a new address spread?', '바뀐 주소는 어떻게 퍼질까?'],
    addressIntro: ['Real DNS differs: it delegates (hands) each name to its owner’s servers, and it caches (remembers) answers, often for hours.',
        '실제 DNS는 이와 달리, 각 이름의 관리를 소유자의 서버에 맡기고(위임) 응답을 몇 시간씩 기억해 둡니다(캐시).'],
    management: ['Management', '관리'],
    managementTitle: ['Which is easier to manage?', '어느 쪽이 관리하기 쉬울까?'],
    managementIntro: ['An administrator must know which computers work. Each row is the list that one computer gives when it is asked.',
        '관리자는 어느 컴퓨터가 동작하는지 알아야 합니다. 표의 각 줄은 컴퓨터 한 대가 가진 상태 목록입니다.'],
    price: ['The price', '분산의 대가'],
    priceTitle: ['Which sends more messages?', '어느 쪽이 메시지를 더 많이 보낼까?'],
    priceIntro: ['Apart from lookups, computers send control messages all the time, to find out which of them still work.',
        '컴퓨터들은 이름 조회와 별도로, 누가 살아 있는지 확인하려고 늘 제어 메시지를 주고받습니다.'],
    growth: ['Growth', '규모 확장'],
    growthTitle: ['What if the cluster grows?', '컴퓨터를 늘리면 어떻게 될까?'],
    growthIntro: ['These figures are not live. They come from a stored simulation of the same code, with up to 100 computers.',
        '이 수치는 실시간이 아니라, 같은 코드를 컴퓨터 100대까지 미리 시뮬레이션한 결과입니다.'],
    summary: ['Summary', '정리'],
    summaryTitle: ['Centralised or decentralised?', '중앙 집중형일까, 분산형일까?'],
    summaryIntro: ['Neither design is better at everything.', '두 방식 모두 장단점이 있습니다.'],

    // The two panels.
    centre: ['Centralised', '중앙 집중형'],
    ring: ['Decentralised', '분산형'],
    centreAdjective: ['centralised', '중앙 집중형'],
    ringAdjective: ['decentralised', '분산형'],
    centreIdea: ['The centre handles every lookup.', '중앙 서버가 모든 조회를 처리합니다.'],
    ringIdea: ['All computers are equal.', '모든 컴퓨터가 대등합니다.'],
    hub: ['centre', '중앙 서버'],
    runs: ['on', '켜짐'],
    off: ['off', '꺼짐'],
    hangs: ['paused', '멈춤'],
    ip: ['192.0.2.{0}', '192.0.2.{0}'],
    percent: ['{0} %', '{0}%'],
    answered: ['answered', '응답 성공'],
    staleShare: ['{0} % of them stale', '그중 {0}%는 예전 주소'],
    lastMinute: ['last minute', '최근 1분'],
    noAnswer: ['no answer', '응답 없음'],
    notFound: ['not found', '찾지 못함'],
    oldAddress: ['{0} (stale)', '{0}(예전)'],

    centreLists: ['The centre judges who is down.', '중앙 서버가 혼자 판단합니다.'],
    ringLists: ['Each computer judges for itself.', '컴퓨터마다 스스로 판단합니다.'],
    noLists: ['lists', '개의 목록'],
    oneList: ['list', '개의 목록'],
    agree: ['lists, one answer', '개의 목록, 답은 하나'],
    disagree: ['lists, {0} different answers', '개의 목록, 답은 {0}가지'],
    whoseList: ['{0}’s list', '{0}의 목록'],
    alive: ['believed to work', '동작 중으로 판단'],
    suspect: ['suspected', '고장 의심'],
    dead: ['believed to be down', '고장으로 판단'],

    kinds: ['{0} kinds of control messages', '제어 메시지 {0}종류'],
    perSecond: ['messages per second', '초당 메시지\u00a0수'],
    kind: ['Message', '메시지 종류'],
    quiet: ['No failure', '평상시'],
    anyFailure: ['After a failure', '고장 직후'],
    failure: ['After {0} failed', '{0} 고장 직후'],
    total: ['Total', '합계'],
    heartbeats: ['“I am alive.”', '“살아 있어.”'],
    heartbeat_acks: ['“Noted.” “Still there?”', '“알았어.” “아직 있니?”'],
    lists: ['“Here is the new list.”', '“새 목록이야.”'],
    probes: ['“Are you alive?”', '“살아 있니?”'],
    acks: ['“Yes, I am.”', '“응, 살아 있어.”'],
    syncs: ['“Let us compare lists.”', '“목록을 맞춰 보자.”'],
    indirect: ['“Can you reach it?”', '“대신 연락해 줄래?”'],
    gossip: ['“I have news.”', '“새 소식이 있어.”'],

    stored: ['Stored simulation', '미리 실행한 시뮬레이션 결과'],
    growthUnit: ['Requests (lookups and changes) per second', '초당 처리 요청 수(조회와 변경)'],
    times: ['{0}×', '{0}배'],
    growthFactor: ['capacity, from {0} to {1} computers', '{0}대 대비 처리량'],
    computers: ['{0} computers', '{0}대'],

    // The legend.
    requests: ['Each dot is a lookup:', '점 하나는 조회 하나:'],
    stale: ['stale or missing', '예전 주소 또는 주소 없음'],
    failed: ['failed', '실패'],
    change: ['the new address, in slow motion', '새 주소(느리게 재생)'],
    invitation: ['Click a computer to switch it off.', '컴퓨터를 눌러 꺼 보세요.'],
    legendPrice: ['All computers’ messages, counted for {0} seconds.', '모든 컴퓨터가 보낸 메시지를 {0}초 동안 세어 초당 평균을 냈습니다.'],
    live: ['Two real clusters', '실제 클러스터 두 개'],
    simulated: ['Real code, simulated in your browser', '실제 코드를 브라우저에서 시뮬레이션 중'],

    // What has happened.
    noNews: ['Waiting for the clusters to answer …', '클러스터의 응답을 기다리는 중…'],
    starting: ['The {0} cluster is starting.', '{0} 클러스터를 시작하고 있습니다.'],
    working: ['Changing the clusters …', '클러스터에 적용하는 중…'],
    inCluster: ['In the {0} cluster, {1:lower}', '{0} 클러스터에서 {1}'],
    littleMemory: ['Little memory is left on this computer.', '이 컴퓨터에 남은 메모리가 적습니다.'],
    notStarted: ['The centralised cluster did not start.', '중앙 집중형 클러스터를 시작하지 못했습니다.'],
    allOn: ['All computers are on.', '컴퓨터가 모두 켜져 있습니다.'],
    hubOff: ['The centre is off.', '중앙 서버가 꺼졌습니다.'],
    hubPaused: ['The centre is paused.', '중앙 서버가 멈췄습니다.'],
    oneOff: ['Computer {0} is off.', '컴퓨터 {0:이/가} 꺼졌습니다.'],
    severalOff: ['Computers {0} are off.', '컴퓨터 {0:이/가} 꺼졌습니다.'],
    onePaused: ['Computer {0} is paused.', '컴퓨터 {0:이/가} 멈췄습니다.'],
    severalPaused: ['Computers {0} are paused.', '컴퓨터 {0:이/가} 멈췄습니다.'],
    oneDisturbed: ['Computer {0} has a slow disk or a wrong clock.', '컴퓨터 {0}의 디스크가 느리거나 시계가 틀립니다.'],
    severalDisturbed: ['Computers {0} have slow disks or wrong clocks.', '컴퓨터 {0}의 디스크가 느리거나 시계가 틀립니다.'],
    answersAll: ['The {0} cluster answers every lookup.', '{0} 클러스터는 모든 조회에 응답합니다.'],
    answersMost: ['The {0} cluster answers most lookups, but not all.', '{0} 클러스터는 대부분 응답하지만 일부 조회는 실패합니다.'],
    answersNone: ['The {0} cluster cannot answer any lookups.', '{0} 클러스터는 전혀 응답하지 못합니다.'],
    answersSome: ['The {0} cluster answers only some lookups.', '{0} 클러스터는 일부 조회에만 응답합니다.'],
    linksWork: ['All links work.', '링크가 모두 연결되어 있습니다.'],
    isCut: ['The network is cut in two.', '네트워크가 둘로 나뉘었습니다.'],
    someCut: ['Some links are cut.', '일부 링크가 끊어졌습니다.'],
    someLossy: ['Some links lose, delay or repeat messages.', '일부 링크에서 메시지가 사라지거나 늦어지거나 중복됩니다.'],
    moves: ['{0} needs a new address.', '{0}의 주소를 바꾸려고 합니다.'],
    spreading: ['The new address is on its way.', '새 주소가 전달되고 있습니다.'],
    spread: ['Both clusters stored the new address within {0} ms.', '두 클러스터 모두 {0}밀리초 안에 새 주소를 저장했습니다.'],
    spreadPartly: ['Both clusters have stored the new address.', '두 클러스터가 새 주소를 저장했습니다.'],
    notSpread: ['The {0} cluster did not confirm the new address.', '{0} 클러스터는 새 주소의 저장을 완료하지 못했습니다.'],
    oneOrMany: ['The centre keeps one list. Without a centre, every computer keeps its own.', '중앙 서버는 목록 하나를 관리합니다. 분산형은 컴퓨터마다 목록이 따로 있습니다.'],
    isolated: ['Computer {0} has lost its links.', '컴퓨터 {0}의 링크가 끊어졌습니다.'],
    listsDiffer: ['Computer {0} has lost its links, and the decentralised lists disagree.', '컴퓨터 {0}의 링크가 끊어지자 분산형의 목록들이 서로 달라졌습니다.'],
    mended: ['The links work again.', '링크가 복구되었습니다.'],
    listsAgree: ['The lists agree again. The centralised cluster is easier to manage.', '목록이 다시 일치합니다. 관리는 중앙 집중형이 더 쉽습니다.'],
    settling: ['Waiting until both clusters are calm …', '두 클러스터가 안정되기를 기다리는 중…'],
    counting: ['Counting control messages for {0} seconds …', '{0}초 동안 제어 메시지를 세는 중…'],
    costsMore: ['Without a failure, the decentralised cluster sends {0} % more control messages.', '평상시에 분산형이 제어 메시지를 {0}% 더 많이 보냅니다.'],
    costsMoreAfter: ['After {1} failed, the decentralised cluster sent {0} times as many messages as the other.', '{1} 고장 직후에는 분산형이 중앙 집중형의 {0}배에 이르는 메시지를 보냈습니다.'],
    costsAlike: ['This time, both clusters sent about as many messages.', '이번에는 두 클러스터의 제어 메시지 수가 비슷했습니다.'],
    costsLess: ['This time, the decentralised cluster sent fewer messages.', '이번에는 분산형의 제어 메시지가 더 적었습니다.'],
    grows: ['From {0} to {1} computers, only the decentralised cluster gains capacity.', '컴퓨터를 {0}대에서 {1}대로 늘리면 분산형만 처리량이 늘어납니다.'],
    sameChoice: ['The Internet faced the same choice.', '인터넷도 같은 선택을 해야 했습니다.'],

    // Why, and what to try next.
    noFigures: ['Until then, there are no figures.', '그때까지는 수치를 표시하지 않습니다.'],
    takesSeconds: ['This takes a few seconds.', '몇 초 정도 걸립니다.'],
    needsMemory: ['The centralised cluster needs about 150 MB more.', '중앙 집중형 클러스터에 약 150MB가 더 필요합니다.'],
    watch: ['Watch the lookups.', '조회가 어떻게 되는지 지켜보세요.'],
    askComputer: ['Without an answer to its lookup, a browser cannot find a web site. Can one failed computer stop a whole cluster?',
        '조회에 응답이 없으면 브라우저는 웹사이트를 찾지 못합니다. 한 대만 고장 나도 전체가 멈출까요?'],
    tryHub: ['Now try the centre of the centralised cluster.', '이번에는 중앙 집중형의 중앙 서버를 꺼 보세요.'],
    singlePoint: ['The centre is a single point of failure. Does the other cluster have one?', '고장 나면 전체가 멈추는 부분을 단일 장애점이라고 합니다. 분산형에도 있을까요?'],
    takeOver: ['No computer is special. Every name is stored on several computers, so the others take over.', '모든 이름이 여러 컴퓨터에 저장되어 있어서, 꺼진 컴퓨터의 일을 나머지가 대신합니다.'],
    tooMany: ['A lookup fails if too few computers work, or if none of them stores the name.', '동작하는 컴퓨터가 너무 적거나 그중에 이름을 저장한 컴퓨터가 없으면 조회가 실패합니다.'],
    tooFew: ['The decentralised cluster has lost too many of its first members for this experiment.', '분산형 클러스터에 처음의 구성원이 너무 적게 남아 이 실험은 할 수 없습니다.'],
    askLink: ['What if links fail, and the people on the right can reach only {0}?', '링크가 끊어져 오른쪽 사용자들이 {0}에만 접속할 수 있다면 어떻게 될까요?'],
    beyondCentre: ['People who cannot reach the centre get no answers.', '중앙 서버와 연결이 끊긴 사용자는 응답을 받지 못합니다.'],
    bothHalves: ['Both decentralised halves answer most lookups.', '분산형은 양쪽 모두 대부분 응답합니다.'],
    whyStale: ['Some answers are stale (outdated): new addresses cannot cross the cut.', '다만 반대쪽에서 주소가 바뀐 것을 몰라 예전 주소를 알려 주기도 합니다.'],
    repairFirst: ['For a fair comparison, repair both clusters.', '공정하게 비교하려면 두 클러스터를 먼저 복구하세요.'],
    otherAddresses: ['An earlier change has reached only one cluster.', '앞선 변경은 한쪽 클러스터에만 반영되었습니다.'],
    askAddress: ['The computers that store this name show its address. Choose a new one, and watch it spread.', '이 이름을 저장한 컴퓨터 아래에 주소가 보입니다. 새 주소를 정하고 퍼지는 모습을 보세요.'],
    watchAddress: ['Watch the addresses below the computers.', '컴퓨터 아래의 주소를 지켜보세요.'],
    howSpread: ['The new address had to pass through the centre. In the other cluster, it went straight to the computers that store the name.',
        '중앙 집중형은 중앙 서버를 거쳤고, 분산형은 이 이름을 맡은 컴퓨터들에 곧장 전달했습니다.'],
    allHaveIt: ['Every computer that stores this name has the new address.', '이 이름을 맡은 컴퓨터는 모두 새 주소를 갖고 있습니다.'],
    oneBehind: ['Computer {0} does not have it yet.', '컴퓨터 {0:은/는} 아직 새 주소를 받지 못했습니다.'],
    severalBehind: ['Computers {0} do not have it yet.', '컴퓨터 {0:은/는} 아직 새 주소를 받지 못했습니다.'],
    catchesUp: ['A computer catches up when it works and can be reached.', '컴퓨터가 동작하고 연결되면 새 주소를 받습니다.'],
    changeOnceMore: ['Nothing is broken now, so try again.', '지금은 고장 난 곳이 없으니 다시 시도해 보세요.'],
    askLists: ['Will these lists agree after a failure?', '고장이 나도 목록들이 일치할까요?'],
    watchLists: ['Watch the lists.', '목록이 어떻게 바뀌는지 지켜보세요.'],
    whomToBelieve: ['{0} blames the others, and they blame {0}. The answer depends on whom the administrator asks. The centre gives one answer.',
        '{0:은/는} 다른 컴퓨터들이, 다른 컴퓨터들은 {0:이/가} 고장 났다고 합니다. 누구에게 묻느냐에 따라 답이 다릅니다. 중앙 서버의 답은 하나입니다.'],
    whyEasier: ['It has one list in one place. Equal computers need a moment to agree, by passing news to each other (gossip).',
        '목록이 한곳에 하나뿐이기 때문입니다. 분산형은 서로 소식을 전하며(가십) 목록을 맞추느라 잠시 시간이 걸립니다.'],
    watchRates: ['Each row is one kind of message.', '표의 한 줄이 메시지 한 종류입니다.'],
    whyMore: ['All its computers must check on each other. With a centre, the other computers only report to it.',
        '분산형은 모든 컴퓨터가 서로 안부를 물어야 합니다. 중앙 집중형은 나머지가 중앙 서버에 보고만 하면 됩니다.'],
    whyMoreAfter: ['The centre decides alone. Equal computers ask each other to check, and then all spread the news.',
        '중앙 서버는 혼자 판단합니다. 분산형에서는 컴퓨터들이 서로 확인을 부탁한 뒤 모두가 소식을 퍼뜨립니다.'],
    countsVary: ['An earlier failure or a different number of computers changes the count.', '앞선 고장이 있었거나 컴퓨터 수가 다르면 결과가 달라질 수 있습니다.'],
    bottleneck: ['The centre is a bottleneck, because every lookup must pass through it.', '중앙 집중형은 모든 조회가 중앙 서버를 거치므로 병목이 생깁니다.'],
    dns: ['One central file listed every computer’s name until the network outgrew it. DNS decentralised the names over many servers.',
        '처음에는 모든 컴퓨터 이름을 중앙의 파일 하나로 관리했지만, 규모가 커지자 이름을 여러 서버에 분산하는 DNS로 바꾸었습니다.'],
    gone: ['The program behind this page does not answer. To start it and the cluster, run:', '이 페이지의 프로그램이 응답하지 않습니다. 프로그램과 클러스터를 시작하려면 다음을 실행하세요:'],
    retrying: ['A request of this page failed. Trying again …', '페이지의 요청이 실패했습니다. 다시 시도하는 중…'],
    refused: ['That did not work: {0}', '실행하지 못했습니다: {0}'],

    // Controls.
    wait: ['Please wait …', '잠시만 기다리세요…'],
    startIt: ['Start it', '그래도 시작하기'],
    tryAgain: ['Try again', '다시 시도'],
    switchOffHub: ['Switch off the centre', '중앙 서버 끄기'],
    switchOff: ['Switch off {0}', '{0} 끄기'],
    switchOffBoth: ['Switch off {0} in both', '양쪽의 {0} 끄기'],
    cut: ['Cut the links', '링크 끊기'],
    isolate: ['Cut the links of {0}', '{0}의 링크 끊기'],
    mend: ['Repair the links', '링크 복구'],
    octet: ['Last number of the new address', '새 주소의 마지막 숫자'],
    changeAddress: ['Change the address', '주소 바꾸기'],
    changeAgain: ['Change again', '다시 바꾸기'],
    repair: ['Repair all', '모두 복구'],
    next: ['Next: {0}', '다음: {0}'],

    // The summary, and the pages that it leads to.
    advantages: ['Advantages', '장점'],
    costs: ['Costs', '단점'],
    centreAdvantages: ['One list makes it easy to manage. Its protocol (set of rules) is simple, and needs fewer control messages.',
        '목록이 하나라서 관리하기 쉽습니다. 프로토콜(통신 규칙)이 단순하고 제어 메시지가 적습니다.'],
    centreCosts: ['Everything stops when the centre fails, and the centre limits growth.', '중앙 서버가 고장 나면 전체가 멈추고, 규모를 키우는 데 한계가 있습니다.'],
    ringAdvantages: ['It survives the failure of any single computer or link, and more computers give it more capacity.', '컴퓨터나 링크 어느 하나가 고장 나도 계속 동작하고, 컴퓨터를 늘릴수록 처리량이 커집니다.'],
    ringCosts: ['It needs more control messages, of more kinds. After a failure, its lists can disagree, and its answers can be stale.',
        '제어 메시지의 양과 종류가 많습니다. 고장이 나면 컴퓨터마다 목록이 달라질 수 있고, 예전 주소로 응답할 수도 있습니다.'],
    course: ['Course', '강좌'],
    courseLead: ['Build such a cluster yourself in six weeks. Week 1 begins with one server.', '6주 동안 이런 클러스터를 직접 만들어 보세요. 1주 차는 서버 한 대로 시작합니다(영어).'],
    syllabusLead: ['Build such a cluster yourself in six weeks. Week 1 is in Gureum’s manual: docs/course/syllabus.md',
        '6주 동안 이런 클러스터를 직접 만들어 보세요. 1주 차는 설명서에 있습니다(영어): docs/course/syllabus.md'],
    playground: ['Playground', '플레이그라운드'],
    playgroundLead: ['Follow every message of one request, and see what happens if you drop one.',
        '요청 하나를 메시지 단위로 따라가며, 메시지가 사라지면 어떻게 되는지 살펴보세요(영어).'],
    editor: ['Editor', '편집기'],
    editorLead: ['Write these protocols yourself in Python, and have them graded in your browser.', '이런 프로토콜을 파이썬으로 직접 작성하고 브라우저에서 바로 채점해 보세요(영어).'],
    manual: ['Manual', '설명서'],
    manualLead: ['Run Gureum, the database behind this page, on your own computers.',
        '이 페이지에 쓰인 분산 저장소 Gureum(구름)을 내 컴퓨터에서 실행해 보세요(영어).'],
    tour: ['Guided tour', '심화 실습'],
    tourLead: ['Try short experiments on the decentralised cluster, with one button for each.', '버튼을 하나씩 누르며 분산형 클러스터로 짧은 실험을 해 보세요(영어).'],
    inside: ['Look inside', '내부 보기'],
    insideLead: ['See where each value is stored, and cause failures of your own.', '값이 어디에 저장되는지 보고, 직접 고장을 일으켜 보세요(영어).'],
    fold: ['Look inside the decentralised cluster', '분산형 클러스터 내부 보기(영어)'],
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

function inflect(value, how = '') {
    if (how === 'lower') return value[0].toLowerCase() + value.slice(1);
    const [afterConsonant, afterVowel = ''] = how.split('/');
    return value + (ENDS_WITH_CONSONANT.test(value) ? afterConsonant : afterVowel);
}

export const say = (key, ...values) => TEXTS[key][LANGUAGES.indexOf(language)].replace(/\{(\d)(?::([^}]+))?\}/g, (match, index, how) => inflect(`${values[index]}`, how));

export const otherLanguage = () => LANGUAGES.find((tag) => tag !== language);
export const listOf = (names) => (language === 'ko' ? names.join(', ') : ENGLISH_LIST.format(names));
export const roughly = (number) => number.toLocaleString(language, { maximumSignificantDigits: 2, notation: language === 'ko' ? 'compact' : 'standard' });

// A text in no language yet, which a pure function can return. Its values may be other sentences, or lists of names.
export const sentence = (key, ...values) => ({ key, values });

export function render(part) {
    if (Array.isArray(part)) return listOf(part);
    return part.key ? say(part.key, ...part.values.map(render)) : `${part}`;
}

// An element whose text follows the language.
export const phrase = (name, key, attributes = {}) => html(name, { ...attributes, 'data-text': key }, say(key));

export function translatePage() {
    document.documentElement.lang = language;
    for (const element of document.querySelectorAll('[data-text]')) setText(element, say(element.dataset.text));
    for (const element of document.querySelectorAll('[data-label]')) element.setAttribute('aria-label', say(element.dataset.label));
}

export function switchLanguage() {
    language = otherLanguage();
    withStorage((storage) => storage.setItem(STORAGE_KEY, language));
}
